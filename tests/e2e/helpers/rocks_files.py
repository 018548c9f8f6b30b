"""Reads and changes the db/ of a stopped node, through the C API of the system's RocksDB."""
import ctypes
import ctypes.util
import functools

from harness import expect

SPACE_KEY = 1


@functools.cache
def library():
    name = ctypes.util.find_library("rocksdb")
    expect(name, "the RocksDB library is not installed")
    return ctypes.CDLL(name)


def call(name, *arguments, returns=ctypes.c_void_p):
    """Bytes are passed as a pointer and a size, a str as a C string, and an int as a size_t."""
    words = []
    for argument in arguments:
        if isinstance(argument, bytes):
            words += [argument, ctypes.c_size_t(len(argument))]
        elif isinstance(argument, str):
            words.append(argument.encode())
        else:
            words.append(ctypes.c_size_t(argument) if isinstance(argument, int) else argument)
    function = getattr(library(), f"rocksdb_{name}")
    function.restype = returns
    result = function(*words)
    return ctypes.c_void_p(result) if returns is ctypes.c_void_p else result


def checked(name, *arguments):
    error = ctypes.c_char_p()
    result = call(name, *arguments, ctypes.byref(error))
    expect(error.value is None, f"rocksdb_{name}: {error.value}")
    return result


def is_key_row(name, group):
    return name[:5] == group.to_bytes(4, "big") + bytes([SPACE_KEY])


class Database:
    """Nothing is compressed, and nothing is compacted unless the caller asks for it."""

    def __init__(self, directory, settings=""):
        self.directory = directory
        self.options = call("options_create")
        checked("get_options_from_string", self.options,
                "compression=kNoCompression;disable_auto_compactions=true;"
                f"block_based_table_factory={{format_version=5}};{settings}", self.options)
        self.db = checked("open", self.options, str(directory / "db"))
        self.write = call("writeoptions_create")
        call("writeoptions_disable_WAL", self.write, 1)

    def __enter__(self):
        return self

    def __exit__(self, *ignored):
        self.flush()
        call("close", self.db)

    def rows(self):
        iterator = call("create_iterator", self.db, call("readoptions_create"))

        def part(name):
            size = ctypes.c_size_t()
            return ctypes.string_at(call(name, iterator, ctypes.byref(size)), size.value)
        rows = {}
        call("iter_seek_to_first", iterator)
        while call("iter_valid", iterator, returns=ctypes.c_ubyte):
            rows[part("iter_key")] = part("iter_value")
            call("iter_next", iterator)
        checked("iter_get_error", iterator)
        call("iter_destroy", iterator)
        return rows

    def put(self, name, value):
        checked("put", self.db, self.write, name, value)

    def delete(self, name):
        checked("delete", self.db, self.write, name)

    def flush(self):
        checked("flush", self.db, call("flushoptions_create"))

    def compact(self):
        call("compact_range", self.db, None, 0, None, 0)

    def ingest(self, rows, deleted_range):
        """Adds one file, in the lowest level that the options allow above all that it overlaps.
        The range deletion hides only the rows of other files."""
        path = str(self.directory / "ingested.sst")
        writer = call("sstfilewriter_create", call("envoptions_create"), self.options)
        checked("sstfilewriter_open", writer, path)
        for name in sorted(rows):
            checked("sstfilewriter_put", writer, name, rows[name])
        checked("sstfilewriter_delete_range", writer, *deleted_range)
        checked("sstfilewriter_finish", writer)
        call("sstfilewriter_destroy", writer)
        options = call("ingestexternalfileoptions_create")
        call("ingestexternalfileoptions_set_move_files", options, 1)
        checked("ingest_external_file", self.db, (ctypes.c_char_p * 1)(path.encode()), 1, options)

    def levels(self):
        """The names of the table files by level, each in the order of keys."""
        files, levels = call("livefiles", self.db), {}
        for index in range(call("livefiles_count", files, returns=ctypes.c_int)):
            name = call("livefiles_name", files, index, returns=ctypes.c_char_p).decode()
            level = call("livefiles_level", files, index, returns=ctypes.c_int)
            levels.setdefault(level, []).append(name.lstrip("/"))
        call("livefiles_destroy", files)
        return levels
