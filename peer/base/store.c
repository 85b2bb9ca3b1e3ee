/* The SQLite store. See store.h. */
#include "peer/base/store.h"

#include <sodium.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/stall.h"

#define BUSY_MS      5000          /* that the other connection's write may take */
#define STALLS_AFTER (10 * VI_SEC) /* for a caller without a patience of its own */
#define BUSY_STEP_MS 10
#define BUSY_TRIES   25        /* steps; then the disk is tried */
#define LOG_NEEDS    (2 << 20) /* free bytes, for a write-ahead log of 256 pages and its index */
#define JOURNAL_ROOM (2 << 20) /* bytes beyond the log's end: some hundred commits */

struct store {
    sqlite3 *db;
    struct vi_id journal_id;
    char error[900];
    char path[512];
    unsigned fail_after;
    struct stall *stall; /* NULL: it was never needed */
    vi_time patience;    /* 0: it waits for the disk */
    int cause;           /* of the last failure, as store_open_whole() returns it */
    int unread;          /* the cause of the last read that failed; 0: none did */
    bool logs;           /* this connection has begun the write-ahead log */
    bool defers, unsynced;
};

static const char schema[] = "CREATE TABLE meta (name TEXT PRIMARY KEY, value BLOB) WITHOUT ROWID;"
                             "CREATE TABLE journal (seq INTEGER PRIMARY KEY AUTOINCREMENT, "
                             "handover BLOB NOT NULL, record BLOB NOT NULL);"
                             "CREATE INDEX journal_handover ON journal (handover);"
                             "CREATE TABLE records (kind INTEGER, key BLOB, value BLOB NOT NULL, "
                             "PRIMARY KEY (kind, key)) WITHOUT ROWID;"
                             "CREATE TABLE history (seq INTEGER PRIMARY KEY AUTOINCREMENT, wall "
                             "INTEGER NOT NULL, record BLOB NOT NULL);";

const char *store_error(const struct store *s)
{
    return s->error;
}

static const char *advice(int code)
{
    switch (code & 0xff) {
    case SQLITE_FULL: return "the disk is full; make room";
    case SQLITE_READONLY:
    case SQLITE_CANTOPEN:
    case SQLITE_PERM: return "it can't be written; give it to the peer's user";
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB:
        return "it is damaged; move its folder away and use `violin restore`, or without a backup "
               "move the file away to begin anew (guests under way are then shown as undecided). "
               "Never put a plain copy in its place";
    case SQLITE_IOERR: return "input/output error; is the disk full or broken?";
    case SQLITE_BUSY: return "another process holds it";
    default: return sqlite3_errstr(code);
    }
}

static bool needs_a_person(int code)
{
    code &= 0xff;
    return code == SQLITE_READONLY || code == SQLITE_CANTOPEN || code == SQLITE_PERM ||
           code == SQLITE_CORRUPT || code == SQLITE_NOTADB;
}

static int failed_with(struct store *s, const char *what, int code)
{
    /* The statements are right, so a table or a row that they don't find is lost. */
    if (code == SQLITE_ERROR || code == SQLITE_ROW || code == SQLITE_DONE)
        code = SQLITE_CORRUPT;
    snprintf(s->error, sizeof s->error, "%s: %s: %s", s->path, what, advice(code));
    s->cause = needs_a_person(code) ? VI_EINVAL : VI_EIO;
    return VI_EIO;
}

static int failed(struct store *s, const char *what)
{
    int code = s->db ? sqlite3_extended_errcode(s->db) : SQLITE_NOMEM;
    if (code != SQLITE_ERROR)
        return failed_with(s, what, code);

    snprintf(s->error, sizeof s->error, "%s: %s: %s", s->path, what, sqlite3_errmsg(s->db));
    s->cause = VI_EIO;
    return VI_EIO;
}

static int read_failed(struct store *s)
{
    failed_with(s, "can't be read", sqlite3_extended_errcode(s->db));
    s->unread = s->cause;
    return VI_EIO;
}

int store_unread(const struct store *s)
{
    return s->unread;
}

static int exec(struct store *s, const char *sql)
{
    return sqlite3_exec(s->db, sql, NULL, NULL, NULL) == SQLITE_OK ? 0
                                                                   : failed(s, "can't be set up");
}

/* ---- statements: prepared, bound by type letters, stepped ---- */

static sqlite3_stmt *prepare(struct store *s, const char *sql)
{
    sqlite3_stmt *st = NULL;
    if (sqlite3_prepare_v2(s->db, sql, -1, &st, NULL) != SQLITE_OK) {
        read_failed(s);
        return NULL;
    }
    return st;
}

/* Simulates a full disk for a test. */
static bool made_to_fail(struct store *s)
{
    if (s->fail_after == 0)
        return false;
    if (s->fail_after > 1) {
        s->fail_after--;
        return false;
    }
    snprintf(s->error, sizeof s->error, "%s: can't be written: the disk is full; make room",
             s->path);
    return true;
}

/* ---- a disk that stalls ---- */

static bool can_try(struct store *s)
{
    char dir[sizeof s->path];
    snprintf(dir, sizeof dir, "%.*s", (int)(strrchr(s->path, '/') - s->path), s->path);
    return s->stall || (s->stall = stall_open(dir));
}

void store_try_disk(struct store *s)
{
    if (can_try(s))
        stall_try(s->stall);
}

bool store_stalls(struct store *s)
{
    return s->stall && stall_lasts(s->stall, s->patience ? s->patience : STALLS_AFTER);
}

bool store_would_stall(struct store *s)
{
    if (!s->patience || s->unsynced || !sqlite3_get_autocommit(s->db) ||
        stall_answers(s->stall, s->patience))
        return false;

    snprintf(s->error, sizeof s->error, "%s: can't be written: its disk stalls; see `dmesg`",
             s->path);
    return true;
}

/* The other connection may hang in the middle of a write. */
static int waits_on(void *arg, int steps)
{
    struct store *s = arg;
    if (steps >= BUSY_MS / BUSY_STEP_MS || store_stalls(s) ||
        (steps == BUSY_TRIES && !stall_answers(s->stall, s->patience)))
        return 0;

    sqlite3_sleep(BUSY_STEP_MS);
    return 1;
}

void store_patience(struct store *s, vi_time patience)
{
    if (patience == s->patience || !can_try(s))
        return;

    s->patience = patience;
    if (patience)
        sqlite3_busy_handler(s->db, waits_on, s);
    else
        sqlite3_busy_timeout(s->db, BUSY_MS);
}

/* ---- writing and reading ---- */

/* The first read after a commit writes to the log's index, which is a mapped file. That must happen
 * now, while the disk answers, so that later reads don't wait for one that stalls. */
static void committed(struct store *s)
{
    s->unsynced = s->defers;
    (void)sqlite3_exec(s->db, "PRAGMA user_version", NULL, NULL, NULL);
}

/* Runs a statement that changes something, and frees it. */
static int finish_write(struct store *s, sqlite3_stmt *st)
{
    int err = 0;
    if (!st)
        return VI_EIO;
    if (made_to_fail(s) || store_would_stall(s))
        err = VI_EIO;
    else if (sqlite3_step(st) != SQLITE_DONE)
        err = failed(s, "can't be written");
    sqlite3_finalize(st);
    if (!err && sqlite3_get_autocommit(s->db))
        committed(s);
    return err;
}

/* SQLite refuses to bind to a statement that is NULL, so only the step need look at that.
 * SQLITE_STATIC: the value outlives the step, so SQLite needs no memory for a copy. */
static void bind_id(sqlite3_stmt *st, int at, const struct vi_id *id)
{
    sqlite3_bind_blob(st, at, id->b, VI_ID_SIZE, SQLITE_STATIC);
}

static void bind_blob(sqlite3_stmt *st, int at, const void *p, size_t len)
{
    if (len == 0)
        sqlite3_bind_zeroblob(st, at, 0);
    else
        sqlite3_bind_blob(st, at, p, (int)len, SQLITE_STATIC);
}

static bool column_id(sqlite3_stmt *st, int at, struct vi_id *id)
{
    const void *p = sqlite3_column_blob(st, at);
    if (!p || sqlite3_column_bytes(st, at) != VI_ID_SIZE)
        return false;
    memcpy(id->b, p, VI_ID_SIZE);
    return true;
}

/* Reads a blob. SQLite returns NULL for an empty blob, but also if it has no memory to read it;
 * false in the latter case. */
static bool column_blob(struct store *s, sqlite3_stmt *st, int at, const void **p, size_t *len)
{
    *p = sqlite3_column_blob(st, at);
    *len = (size_t)sqlite3_column_bytes(st, at);
    return *p || sqlite3_errcode(s->db) != SQLITE_NOMEM;
}

/* The statement, which may be NULL, selects an id and a value. */
static struct store_rows rows_of(struct store *s, sqlite3_stmt *st)
{
    return (struct store_rows){.err = st ? 0 : VI_EIO, .store = s, .statement = st};
}

bool store_next(struct store_rows *r)
{
    const void *value;
    int result;
    if (!r->statement)
        return false;

    while ((result = sqlite3_step(r->statement)) == SQLITE_ROW) {
        bool has_id = column_id(r->statement, 0, &r->key);
        if (!column_blob(r->store, r->statement, 1, &value, &r->len))
            break;
        r->value = value;
        if (has_id)
            return true;
    }

    r->err = result == SQLITE_DONE ? 0 : read_failed(r->store);
    sqlite3_finalize(r->statement);
    r->statement = NULL;
    return false;
}

/* ---- opening ---- */

static int64_t user_version(struct store *s)
{
    sqlite3_stmt *st = prepare(s, "PRAGMA user_version");
    int64_t v = -1;
    if (st && sqlite3_step(st) == SQLITE_ROW)
        v = sqlite3_column_int64(st, 0);
    else
        read_failed(s);
    sqlite3_finalize(st);
    return v;
}

bool store_is_outdated(struct store *s)
{
    return user_version(s) < STORE_VERSION;
}

int store_mark_converted(struct store *s)
{
    char sql[64];

    snprintf(sql, sizeof sql, "PRAGMA user_version = %d", STORE_VERSION);
    return exec(s, sql);
}

static int make_schema(struct store *s)
{
    sqlite3_stmt *st;
    struct vi_id id;
    int err = exec(s, "BEGIN IMMEDIATE");
    if (err)
        return err;
    /* another connection may have made the tables while we waited for the lock */
    if (user_version(s) == STORE_VERSION)
        return exec(s, "COMMIT");
    err = exec(s, schema);
    if (!err) {
        randombytes_buf(id.b, sizeof id.b);
        st = prepare(s, "INSERT INTO meta (name, value) VALUES ('journal', ?)");
        bind_id(st, 1, &id);
        err = finish_write(s, st);
    }
    if (!err)
        err = store_mark_converted(s);
    if (!err)
        err = exec(s, "COMMIT");
    if (err)
        sqlite3_exec(s->db, "ROLLBACK", NULL, NULL, NULL);
    return err;
}

static int read_journal_id(struct store *s)
{
    sqlite3_stmt *st = prepare(s, "SELECT value FROM meta WHERE name = 'journal'");
    bool ok = st && sqlite3_step(st) == SQLITE_ROW && column_id(st, 0, &s->journal_id);
    if (!ok)
        failed_with(s, "has no journal id", sqlite3_extended_errcode(s->db));
    sqlite3_finalize(st);
    return ok ? 0 : VI_EIO;
}

static int set_up(struct store *s)
{
    int64_t v;
    int err;
    sqlite3_busy_timeout(s->db, BUSY_MS);
    /* EXTRA also syncs the folder after the rollback journal was removed. With FULL, a power cut
     * could undo that removal, and with it a committed record. */
    err = exec(s, "PRAGMA synchronous = EXTRA; PRAGMA fullfsync = ON;"
                  "PRAGMA wal_autocheckpoint = 256; PRAGMA journal_size_limit = 1500000;"
                  "PRAGMA cache_size = -512; PRAGMA trusted_schema = OFF;");
    if (err)
        return err;
    v = user_version(s);
    if (v < 0)
        return VI_EIO;
    if (v > STORE_VERSION) {
        snprintf(
            s->error, sizeof s->error,
            "%s: written by a later violin (format %lld, this one knows %d); install that version",
            s->path, (long long)v, STORE_VERSION);
        s->cause = VI_EVERSION;
        return VI_EVERSION;
    }
    if (v == 0)
        err = make_schema(s);
    return err ? err : read_journal_id(s);
}

/* Reads every page, so that no damage waits for the day on which its table is needed. */
static int check_pages(struct store *s)
{
    sqlite3_stmt *st = prepare(s, "PRAGMA integrity_check(1)");
    const unsigned char *said = NULL;
    int err = 0;
    if (st && sqlite3_step(st) == SQLITE_ROW)
        said = sqlite3_column_text(st, 0);
    if (!said)
        err = read_failed(s);
    else if (strcmp((const char *)said, "ok") != 0)
        err = failed_with(s, "can't be read", SQLITE_CORRUPT);
    sqlite3_finalize(st);
    return err;
}

/* SQLite takes an empty file for a new database. With a rollback journal beside it, it is one. */
static bool was_emptied(const struct store *s)
{
    struct stat st;

    return stat(s->path, &st) == 0 && st.st_size == 0 &&
           access(PATH_OF("%s-journal", s->path), F_OK) < 0;
}

static int open_file(struct store *s)
{
    if (sqlite3_open_v2(s->path, &s->db,
                        SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX,
                        NULL) != SQLITE_OK)
        return failed(s, "can't be opened");
    return set_up(s);
}

static bool has_room_for_log(const struct store *s)
{
    struct statvfs v;
    return statvfs(s->path, &v) || (uint64_t)v.f_bavail * v.f_frsize >= LOG_NEEDS;
}

/* After a crash, a full disk has no room for the log's index. A sole user needs none. */
static void end_log_alone(const struct store *s)
{
    sqlite3 *db;
    if (sqlite3_open_v2(s->path, &db, SQLITE_OPEN_READWRITE, NULL) == SQLITE_OK)
        (void)sqlite3_exec(db, "PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = DELETE",
                           NULL, NULL, NULL);
    sqlite3_close(db);
}

static int open_whole(struct store *s)
{
    int err;
    if (was_emptied(s))
        return failed_with(s, "is empty", SQLITE_CORRUPT);

    if (!has_room_for_log(s))
        end_log_alone(s);
    err = open_file(s);
    if (err && was_emptied(s)) /* it was just made, on a full disk for example */
        (void)unlink(s->path);
    return err ? err : check_pages(s);
}

static int open_with(int (*how)(struct store *), struct store **out, const char *dir, char *why,
                     size_t cap)
{
    struct store *s = calloc(1, sizeof *s);
    int err;
    *out = NULL;
    if (!s)
        return vi_fail(VI_ENOMEM, why, cap, "out of memory");
    if ((size_t)snprintf(s->path, sizeof s->path, "%s/violin.db", dir) >= sizeof s->path) {
        snprintf(why, cap, "state-dir: the path is too long");
        free(s);
        return VI_EINVAL;
    }

    s->cause = VI_EIO;
    if (!how(s)) {
        *out = s;
        return 0;
    }
    snprintf(why, cap, "%s", s->error);
    err = s->cause;
    store_close(s);
    return err;
}

struct store *store_open(const char *dir, char *why, size_t cap)
{
    struct store *s;
    (void)open_with(open_file, &s, dir, why, cap);
    return s;
}

int store_open_whole(struct store **s, const char *dir, char *why, size_t cap)
{
    return open_with(open_whole, s, dir, why, cap);
}

void store_use_log(struct store *s)
{
    sqlite3_stmt *st = has_room_for_log(s) ? prepare(s, "PRAGMA journal_mode = WAL") : NULL;
    const unsigned char *mode =
        st && sqlite3_step(st) == SQLITE_ROW ? sqlite3_column_text(st, 0) : NULL;
    bool agrees = mode && !strcmp((const char *)mode, "wal");

    s->logs = sqlite3_finalize(st) == SQLITE_OK && agrees;
    committed(s);
}

/* With a rollback journal, a commit without its syncs could damage the file. */
void store_defer_sync(struct store *s)
{
    s->defers = s->logs && !exec(s, "PRAGMA synchronous = NORMAL");
}

int store_sync(struct store *s)
{
    sqlite3_file *log = NULL;
    int code = SQLITE_OK;

    if (s->unsynced)
        code = sqlite3_file_control(s->db, "main", SQLITE_FCNTL_JOURNAL_POINTER, (void *)&log);
    if (log && log->pMethods)
        code = log->pMethods->xSync(log, SQLITE_SYNC_FULL);
    s->unsynced = false;
    s->defers = s->defers && exec(s, "PRAGMA synchronous = EXTRA");
    return code ? failed_with(s, "can't be written", code) : s->defers ? VI_EIO : 0;
}

void store_close(struct store *s)
{
    if (!s)
        return;
    if (s->logs) /* it fails while others have it open */
        (void)sqlite3_exec(s->db, "PRAGMA journal_mode = DELETE", NULL, NULL, NULL);
    sqlite3_close_v2(s->db);
    stall_close(s->stall);
    free(s);
}

static bool forget_life(const char *path)
{
    sqlite3 *db;
    bool ok =
        sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, NULL) == SQLITE_OK &&
        sqlite3_exec(db, "DELETE FROM meta WHERE name = 'n.life'", NULL, NULL, NULL) == SQLITE_OK;
    sqlite3_close(db);
    return ok;
}

int store_copy(struct store *s, const char *to)
{
    sqlite3_stmt *st = prepare(s, "VACUUM INTO ?");
    int r;
    if (!st)
        return VI_EIO;
    sqlite3_bind_text(st, 1, to, -1, SQLITE_STATIC);
    r = sqlite3_step(st);
    sqlite3_finalize(st);
    return r == SQLITE_DONE && forget_life(to) ? 0 : failed(s, "can't be copied");
}

uint64_t store_life(struct store *s)
{
    int64_t life = store_number(s, "life", 0);
    if (!life) {
        randombytes_buf(&life, sizeof life);
        life |= 1;
        (void)store_set_number(s, "life",
                               life); /* else the next start has another, which is safe */
    }
    return (uint64_t)life;
}

int store_begin(struct store *s)
{
    return finish_write(s, prepare(s, "BEGIN IMMEDIATE"));
}

int store_end(struct store *s, int err)
{
    if (!err)
        err = finish_write(s, prepare(s, "COMMIT"));
    if (err)
        sqlite3_exec(s->db, "ROLLBACK", NULL, NULL, NULL);
    return err;
}

void store_journal_id(const struct store *s, struct vi_id *id)
{
    *id = s->journal_id;
}

void store_fail_after(struct store *s, unsigned n)
{
    s->fail_after = n;
}

/* ---- journal ---- */

int store_journal_put(struct store *s, const struct vi_id *handover, const void *record, size_t len)
{
    sqlite3_stmt *st;
    if (len > STORE_RECORD_MAX)
        return VI_EINVAL;

    /* SQLite has no lock on this file, which closing it would end. */
    file_keep_room(sqlite3_filename_wal(sqlite3_db_filename(s->db, "main")), JOURNAL_ROOM);
    st = prepare(s, "INSERT INTO journal (handover, record) VALUES (?, ?)");
    bind_id(st, 1, handover);
    bind_blob(st, 2, record, len);
    return finish_write(s, st);
}

int store_journal_each(struct store *s,
                       bool (*each)(void *arg, const struct vi_id *handover, const void *record,
                                    size_t len),
                       void *arg)
{
    struct store_rows r =
        rows_of(s, prepare(s, "SELECT handover, record FROM journal ORDER BY seq"));
    for (bool more = true; store_next(&r);)
        more = more && each(arg, &r.key, r.value, r.len);
    return r.err;
}

int store_journal_forget(struct store *s, const struct vi_id *handover)
{
    sqlite3_stmt *st = prepare(s, "DELETE FROM journal WHERE handover = ?");
    bind_id(st, 1, handover);
    return finish_write(s, st);
}

/* ---- records ---- */

int store_put(struct store *s, enum store_kind kind, const struct vi_id *key, const void *value,
              size_t len)
{
    sqlite3_stmt *st;
    if (len > STORE_RECORD_MAX)
        return VI_EINVAL;
    st = prepare(s, "INSERT OR REPLACE INTO records (kind, key, value) VALUES (?, ?, ?)");
    sqlite3_bind_int(st, 1, kind);
    bind_id(st, 2, key);
    bind_blob(st, 3, value, len);
    return finish_write(s, st);
}

int store_get(struct store *s, enum store_kind kind, const struct vi_id *key, void *value,
              size_t cap, size_t *len)
{
    sqlite3_stmt *st = prepare(s, "SELECT value FROM records WHERE kind = ? AND key = ?");
    const void *have;
    int r, err = 0;
    if (!st)
        return VI_EIO;
    sqlite3_bind_int(st, 1, kind);
    bind_id(st, 2, key);
    r = sqlite3_step(st);
    if (r == SQLITE_DONE)
        err = VI_ENOTFOUND;
    else if (r != SQLITE_ROW || !column_blob(s, st, 0, &have, len))
        err = read_failed(s);
    else if (*len > cap)
        err = VI_EFULL;
    else if (*len)
        memcpy(value, have, *len);
    sqlite3_finalize(st);
    return err;
}

int store_delete(struct store *s, enum store_kind kind, const struct vi_id *key)
{
    sqlite3_stmt *st = prepare(s, "DELETE FROM records WHERE kind = ? AND key = ?");
    sqlite3_bind_int(st, 1, kind);
    bind_id(st, 2, key);
    return finish_write(s, st);
}

struct store_rows store_rows(struct store *s, enum store_kind kind)
{
    sqlite3_stmt *st = prepare(s, "SELECT key, value FROM records WHERE kind = ? ORDER BY key");
    sqlite3_bind_int(st, 1, kind);
    return rows_of(s, st);
}

struct store_rows store_rows_after(struct store *s, enum store_kind kind, const struct vi_id *after,
                                   unsigned most)
{
    sqlite3_stmt *st = prepare(
        s, "SELECT key, value FROM records WHERE kind = ? AND key > ? ORDER BY key LIMIT ?");
    sqlite3_bind_int(st, 1, kind);
    sqlite3_bind_int64(st, 3, most);
    bind_id(st, 2, after);
    return rows_of(s, st);
}

unsigned store_count(struct store *s, enum store_kind kind)
{
    unsigned n = 0;
    for (struct store_rows r = store_rows(s, kind); store_next(&r);)
        n++;
    return n;
}

/* ---- numbers ---- */

int store_set_number(struct store *s, const char *name, int64_t value)
{
    sqlite3_stmt *st =
        prepare(s, "INSERT OR REPLACE INTO meta (name, value) VALUES ('n.' || ?, ?)");
    sqlite3_bind_text(st, 1, name, -1, SQLITE_STATIC);
    sqlite3_bind_int64(st, 2, value);
    return finish_write(s, st);
}

int64_t store_number(struct store *s, const char *name, int64_t otherwise)
{
    sqlite3_stmt *st = prepare(s, "SELECT value FROM meta WHERE name = 'n.' || ?");
    int64_t v = otherwise;
    if (st) {
        int r;
        sqlite3_bind_text(st, 1, name, -1, SQLITE_STATIC);
        r = sqlite3_step(st);
        if (r == SQLITE_ROW)
            v = sqlite3_column_int64(st, 0);
        else if (r != SQLITE_DONE)
            read_failed(s);
    }
    sqlite3_finalize(st);
    return v;
}

/* ---- history ---- */

/* Deletes the oldest rows by number and by age. The newest STORE_HISTORY_LEAST rows always stay, so
 * that a clock that is wrong for a moment can't delete everything. */
static int prune_history(struct store *s, vi_time wall)
{
    sqlite3_stmt *st =
        prepare(s, "DELETE FROM history WHERE seq <= (SELECT max(seq) FROM history) - ? OR "
                   "(wall < ? AND seq <= (SELECT max(seq) FROM history) - ?)");
    sqlite3_bind_int(st, 1, STORE_HISTORY_MAX);
    sqlite3_bind_int64(st, 2, wall - STORE_HISTORY_AGE);
    sqlite3_bind_int(st, 3, STORE_HISTORY_LEAST);
    return finish_write(s, st);
}

int store_history_add(struct store *s, vi_time wall, const void *record, size_t len)
{
    sqlite3_stmt *st;
    int err;
    if (len > STORE_RECORD_MAX)
        return VI_EINVAL;
    st = prepare(s, "INSERT INTO history (wall, record) VALUES (?, ?)");
    sqlite3_bind_int64(st, 1, wall);
    bind_blob(st, 2, record, len);
    err = finish_write(s, st);
    /* only now and then, so that a new row usually costs one write */
    if (!err && sqlite3_last_insert_rowid(s->db) % 256 == 0)
        err = prune_history(s, wall);
    return err;
}

int store_history_back(struct store *s,
                       bool (*each)(void *arg, uint64_t seq, vi_time wall, const void *record,
                                    size_t len),
                       void *arg)
{
    sqlite3_stmt *st = prepare(s, "SELECT seq, wall, record FROM history ORDER BY seq DESC");
    int r;

    if (!st)
        return VI_EIO;
    while ((r = sqlite3_step(st)) == SQLITE_ROW) {
        const void *record;
        size_t len;
        if (!column_blob(s, st, 2, &record, &len)) {
            r = SQLITE_NOMEM;
            break;
        }
        if (!each(arg, (uint64_t)sqlite3_column_int64(st, 0), sqlite3_column_int64(st, 1), record,
                  len))
            break;
    }
    sqlite3_finalize(st);
    return r == SQLITE_DONE || r == SQLITE_ROW ? 0 : read_failed(s);
}
