/*
 * Models three zones on one machine, for every program that calls libc: LD_PRELOAD it.
 *
 * - Each TCP connection that the process opens to 127.0.0.1 passes a relay, which delays both directions by 0.5 ms.
 * - Each durable write takes 1 ms more: fsync, fdatasync, and writes to a file that was opened with O_DSYNC.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { one_way_ns = 500000, durable_ns = 1000000, chunk_bytes = 65536 };

#define NEXT(name) \
  static __typeof__(name) *next; \
  if (next == NULL) next = dlsym(RTLD_NEXT, #name)

static void delay_disk(void) {
  int error = errno;
  prctl(PR_SET_TIMERSLACK, 1);
  nanosleep(&(struct timespec){0, durable_ns}, NULL);
  errno = error;
}

#define DURABLE(type, name, parameters, arguments, is_durable) \
  type name parameters { \
    NEXT(name); \
    type result = next arguments; \
    if (result >= 0 && (is_durable)) delay_disk(); \
    return result; \
  }
#define WRITE(name, parameters, arguments) DURABLE(ssize_t, name, parameters, arguments, fcntl(fd, F_GETFL) & O_DSYNC)

DURABLE(int, fsync, (int fd), (fd), 1)
DURABLE(int, fdatasync, (int fd), (fd), 1)
WRITE(pwrite, (int fd, const void *data, size_t length, off_t at), (fd, data, length, at))
WRITE(pwrite64, (int fd, const void *data, size_t length, off64_t at), (fd, data, length, at))
WRITE(pwritev, (int fd, const struct iovec *parts, int count, off_t at), (fd, parts, count, at))
WRITE(pwritev64, (int fd, const struct iovec *parts, int count, off64_t at), (fd, parts, count, at))

/* Bytes in flight. An empty chunk is the end of the stream. */
struct chunk {
  struct chunk *next;
  long long due_ns;
  ssize_t length;
  char data[];
};

struct direction {
  int from, to;
};

static long long now_ns(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000000000LL + now.tv_nsec;
}

static void *relay(void *argument) {
  struct direction way = *(struct direction *)argument;
  struct chunk *first = NULL, *last = NULL;
  char buffer[chunk_bytes];
  prctl(PR_SET_TIMERSLACK, 1);
  for (int is_open = 1; is_open || first != NULL;) {
    long long left_ns = first == NULL ? 0 : first->due_ns - now_ns();
    if (first != NULL && left_ns <= 0) {
      struct chunk *due = first;
      if (due->length > 0) send(way.to, due->data, due->length, MSG_NOSIGNAL);
      else shutdown(way.to, SHUT_WR);
      first = due->next;
      free(due);
      continue;
    }
    struct pollfd readable = {way.from, POLLIN, 0};
    if (ppoll(&readable, is_open, first == NULL ? NULL : &(struct timespec){0, left_ns}, NULL) <= 0) continue;
    ssize_t length = read(way.from, buffer, sizeof buffer);
    if (length <= 0) length = is_open = 0;
    struct chunk *arrived = malloc(sizeof *arrived + length);
    *arrived = (struct chunk){NULL, now_ns() + one_way_ns, length};
    memcpy(arrived->data, buffer, length);
    if (first == NULL) first = arrived;
    else last->next = arrived;
    last = arrived;
  }
  return NULL;
}

/* `argument` has the listener for the caller, and the connection to the server. */
static void *serve(void *argument) {
  struct direction given = *(struct direction *)argument;
  free(argument);
  int caller = accept4(given.from, NULL, NULL, SOCK_CLOEXEC), on = 1;
  close(given.from);
  setsockopt(caller, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  setsockopt(given.to, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  struct direction there = {caller, given.to}, back = {given.to, caller};
  pthread_t other;
  pthread_create(&other, NULL, relay, &back);
  relay(&there);
  pthread_join(other, NULL);
  close(caller);
  close(given.to);
  return NULL;
}

int connect(int fd, const struct sockaddr *address, socklen_t length) {
  NEXT(connect);
  if (address->sa_family != AF_INET) return next(fd, address, length);
  struct sockaddr_in at = *(const struct sockaddr_in *)address;
  if (at.sin_addr.s_addr != htonl(INADDR_LOOPBACK)) return next(fd, address, length);
  int server = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (next(server, address, length) < 0) {
    int error = errno;
    close(server);
    errno = error;
    return -1;
  }
  int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  socklen_t size = sizeof at;
  at.sin_port = 0;
  if (bind(listener, (struct sockaddr *)&at, size) < 0 || listen(listener, 1) < 0) abort();
  getsockname(listener, (struct sockaddr *)&at, &size);
  struct direction *given = malloc(sizeof *given);
  *given = (struct direction){listener, server};
  pthread_t thread;
  pthread_create(&thread, NULL, serve, given);
  pthread_detach(thread);
  return next(fd, (struct sockaddr *)&at, size);
}
