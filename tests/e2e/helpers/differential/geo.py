"""Geo commands."""
from helpers.differential import lines

CITY = ("-73.9733487 40.7648057 park -73.9903085 40.7362513 square -74.0131604 40.7126674 tower "
        "-73.7858139 40.6428986 airport -73.9375699 40.7498929 bridge -73.9564142 40.7480973 4545")
HERE = "-73.9798091 40.7598464"

FIXED = lines(f"""
    GEOADD {{g}}a {CITY}; GEOADD {{g}}a CH 1 2 park; GEOADD {{g}}a NX CH {CITY}
    GEOADD {{g}}a XX 1 1 x; GEOADD {{g}}a 1 x y
    GEOADD {{g}}a XX CH {CITY}; GEOADD {{g}}a NX XX 1 1 x; GEOADD {{g}}a 1 1 x 2
    GEOADD {{g}}a 181 1 x; GEOADD {{g}}a 1 -85.06 x; GEOADD {{g}}a CH CH CH; GEOADD {{g}}a inf 1 x
    ZRANGE {{g}}a 0 -1 WITHSCORES; GEOPOS {{g}}a park none 4545; GEOPOS {{g}}a; GEOPOS none x
    GEOHASH {{g}}a park none; GEOHASH none x; GEODIST {{g}}a park tower; GEODIST {{g}}a park park
    GEODIST {{g}}a park airport MI; GEODIST {{g}}a park none; GEODIST none a b; GEODIST {{g}}a a b c
    GEODIST {{g}}a park tower m m; SET s v; GEOADD s 1 1 x; GEOPOS s x; GEORADIUS s 1 1 1 m
    GEORADIUS {{g}}a {HERE} 3 km; GEORADIUS {{g}}a {HERE} 10 km COUNT 3
    GEORADIUS {{g}}a {HERE} 10 km COUNT 3 ANY; GEORADIUS {{g}}a {HERE} 10 km COUNT 3 ANY ASC
    GEORADIUS_RO {{g}}a {HERE} 30 km WITHCOORD WITHHASH WITHDIST DESC COUNT 2
    GEORADIUS {{g}}a {HERE} 1 km ANY; GEORADIUS {{g}}a {HERE} -1 km; GEORADIUS {{g}}a {HERE} x km
    GEORADIUS {{g}}a {HERE} 1 km COUNT 0; GEORADIUS {{g}}a {HERE} 1 km COUNT; GEORADIUS none 1 1 1 m
    GEORADIUS {{g}}a {HERE} 1 km STORE {{g}}b WITHDIST; GEORADIUS_RO {{g}}a {HERE} 1 km STORE {{g}}b
    GEORADIUS {{g}}a {HERE} 5 km STORE {{g}}b; ZRANGE {{g}}b 0 -1 WITHSCORES
    GEORADIUS {{g}}a {HERE} 5 km STORE {{g}}c STOREDIST {{g}}b DESC COUNT 2; ZRANGE {{g}}b 0 -1
    GEORADIUS {{g}}a 1 1 5 km STORE {{g}}b; EXISTS {{g}}b {{g}}c
    GEORADIUSBYMEMBER {{g}}a tower 7 km; GEORADIUSBYMEMBER_RO {{g}}a tower 0 km WITHDIST
    GEORADIUSBYMEMBER {{g}}a none 7 km; GEORADIUSBYMEMBER none x 7 km
    GEORADIUSBYMEMBER {{g}}a park 99999 km ASC; GEORADIUSBYMEMBER {{g}}a park 2 mi STORE {{g}}b
    GEOSEARCH {{g}}a FROMMEMBER park BYBOX 6 6 km WITHDIST ASC
    GEOSEARCH {{g}}a FROMLONLAT {HERE} BYBOX 6 6 km; GEOSEARCH {{g}}a FROMMEMBER park BYBOX 1 -1 m
    GEOSEARCH {{g}}a FROMMEMBER park FROMLONLAT 1 1 BYRADIUS 1 m
    GEOSEARCH {{g}}a FROMMEMBER park BYRADIUS 1 m BYBOX 1 1 m
    GEOSEARCH {{g}}a BYRADIUS 1 m ASC ASC; GEOSEARCH {{g}}a FROMLONLAT 1 1 ASC ASC
    GEOSEARCH {{g}}a FROMMEMBER park BYRADIUS 1 m STOREDIST
    GEOSEARCH none FROMMEMBER x BYRADIUS 1 m
    GEOSEARCHSTORE {{g}}b {{g}}a FROMMEMBER park BYRADIUS 1 m WITHHASH
    GEOSEARCHSTORE {{g}}b {{g}}a FROMMEMBER park BYRADIUS 5 km STOREDIST; ZRANGE {{g}}b 0 -1
    GEOSEARCHSTORE {{g}}a {{g}}a FROMMEMBER park BYRADIUS 4 km; ZRANGE {{g}}a 0 -1 WITHSCORES
    GEOSEARCHSTORE {{g}}b {{g}}none FROMMEMBER park BYRADIUS 4 km; EXISTS {{g}}b
    GEOADD edge 180 85.05112878 a -180 -85.05112878 b 0 0 c 179.9 0 d -179.9 0 e
    GEOPOS edge a b c; GEOHASH edge a b c; GEODIST edge a b; GEORADIUS edge 179.95 0 50 km ASC
    COMMAND GETKEYS GEORADIUS k 1 1 1 m ASC STOREDIST b
    COMMAND GETKEYS GEORADIUSBYMEMBER k store 1 m COUNT 1""")


def generators(draw):
    source = draw.source

    def key():
        return source.choice(["{geo}x", "{geo}y"])

    def point():
        return source.uniform(-20, 20), source.uniform(-60, 60)

    def member():
        return f"m{source.randrange(300)}"

    def search():
        size = source.choice([50, 400, 900])
        return (*source.choice([("FROMLONLAT", *point()), ("FROMMEMBER", member())]),
                *source.choice([("BYRADIUS", size), ("BYBOX", size, source.randrange(900))]),
                source.choice(["km", "mi"]), source.choice(["ASC", "DESC"]),
                *source.choice([(), ("COUNT", 3)]))

    return [
        lambda: ("GEOADD", key(), *source.choice([(), ("CH",), ("NX",), ("XX", "CH")]),
                 *[word for _ in range(source.choice([1, 80])) for word in (*point(), member())]),
        lambda: (source.choice(["GEOPOS", "GEOHASH"]), key(), member(), member()),
        lambda: ("GEODIST", key(), member(), member(), source.choice(["m", "km", "ft", "mi"])),
        lambda: ("GEOSEARCH", key(), *search(),
                 *source.sample(["WITHDIST", "WITHHASH", "WITHCOORD"], source.randrange(3))),
        lambda: ("GEOSEARCHSTORE", "{geo}z", key(), *search()),
        lambda: ("ZRANGE", "{geo}z", 0, -1, "WITHSCORES"),
    ]
