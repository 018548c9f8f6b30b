/* The version of Redis that HELLO, INFO and scripts announce
 * (docs/decisions/0058). */
#ifndef Q_DB_REDIS_VERSION_H
#define Q_DB_REDIS_VERSION_H

#define REDIS_VERSION_TEXT   "7.4.0"
#define REDIS_VERSION_NUMBER 0x070400

#endif
