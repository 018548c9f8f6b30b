/* Deletes the files that a stopped node can do without, when its disk is too full for a start. */
#ifndef Q_SERVER_DIRECTORY_SPARE_FILES_H
#define Q_SERVER_DIRECTORY_SPARE_FILES_H

/* Deletes spare and retained log segments, an incomplete snapshot, RocksDB's old info logs and the
 * output of an interrupted compaction. Does nothing unless `directory` is a data directory that no
 * process has locked. Logs what it has freed. */
void spare_files_delete(const char *directory);

#endif
