// Big-endian messages with a length prefix over blocking sockets, as both Kafka and ZooKeeper use them.
#ifndef WIRE_H
#define WIRE_H
#include "common.h"
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <sys/socket.h>

#define SILENCE_SECONDS 60
#define INPUT_BYTES (1 << 16)
#define THREADS_MAX 256

static inline void *allocated(void *memory) {
  if (memory == nullptr) fail("out of memory");
  return memory;
}

static inline long long number_within(const char *key, long long otherwise, long long least, long long most) {
  long long value = number_or(key, otherwise);
  if (value < least || value > most) fail("%s=%lld: expected %lld to %lld", key, value, least, most);
  return value;
}

struct output {
  uint8_t *bytes;
  size_t length, capacity;
};

// Appends `count` bytes, which the caller fills.
static inline uint8_t *extend(struct output *out, size_t count) {
  if (out->length + count > out->capacity) out->bytes = allocated(realloc(out->bytes, out->capacity = 2 * (out->length + count)));
  out->length += count;
  return out->bytes + out->length - count;
}

static inline void store(uint8_t *at, int width, int64_t value) {
  for (int i = 0; i < width; i++) at[i] = (uint8_t)((uint64_t)value >> (8 * (width - 1 - i)));
}

static inline void put(struct output *out, int width, int64_t value) { store(extend(out, (size_t)width), width, value); }

static inline void put_bytes(struct output *out, const void *bytes, size_t count) { memcpy(extend(out, count), bytes, count); }

// `width` is the size of the length prefix.
static inline void put_text(struct output *out, int width, const char *text) {
  put(out, width, (int64_t)strlen(text));
  put_bytes(out, text, strlen(text));
}

// Reserves a length prefix, which `end_sized` fills.
static inline size_t begin_sized(struct output *out) {
  put(out, 4, 0);
  return out->length;
}

static inline void end_sized(struct output *out, size_t start) { store(out->bytes + start - 4, 4, (int64_t)(out->length - start)); }

struct connection {
  int socket;
  // The most that one read takes. Small where most bytes are to be discarded, because discarding copies nothing.
  size_t read_ahead;
  size_t at, end;
  uint64_t consumed;
  uint8_t input[INPUT_BYTES];
};

// `address` is HOST:PORT.
static inline struct connection *connect_to(const char *address, size_t read_ahead) {
  char *host = allocated(strdup(address)), *port = strrchr(host, ':');
  if (port == nullptr) fail("%s: expected HOST:PORT", address);
  *port++ = '\0';
  struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM}, *found;
  int error = getaddrinfo(host, port, &hints, &found), on = 1;
  if (error != 0) fail("%s: %s", address, gai_strerror(error));
  struct connection *to = allocated(calloc(1, sizeof *to));
  to->read_ahead = read_ahead;
  to->socket = socket(AF_INET, SOCK_STREAM, 0);
  if (connect(to->socket, found->ai_addr, found->ai_addrlen) != 0) fail("%s: %s", address, strerror(errno));
  struct timeval silence = {.tv_sec = SILENCE_SECONDS};
  setsockopt(to->socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  setsockopt(to->socket, SOL_SOCKET, SO_RCVTIMEO, &silence, sizeof silence);
  setsockopt(to->socket, SOL_SOCKET, SO_SNDTIMEO, &silence, sizeof silence);
  freeaddrinfo(found);
  free(host);
  return to;
}

static inline size_t transferred(ssize_t count) {
  if (count == 0) fail("the server closed the connection");
  if (count < 0 && errno == EAGAIN) fail("the server was silent for %d s", SILENCE_SECONDS);
  if (count < 0 && errno != EINTR) fail("connection: %s", strerror(errno));
  return count < 0 ? 0 : (size_t)count;
}

static inline void send_bytes(struct connection *to, const uint8_t *bytes, size_t count) {
  for (size_t at = 0; at < count;) at += transferred(send(to->socket, bytes + at, count - at, MSG_NOSIGNAL));
}

static inline uint8_t get_byte(struct connection *from) {
  while (from->at == from->end) {
    from->at = 0;
    from->end = transferred(recv(from->socket, from->input, from->read_ahead, 0));
  }
  from->consumed++;
  return from->input[from->at++];
}

// A signed integer of `width` bytes.
static inline int64_t get(struct connection *from, int width) {
  uint64_t value = (uint64_t)(int8_t)get_byte(from);
  for (int i = 1; i < width; i++) value = value << 8 | get_byte(from);
  return (int64_t)value;
}

// A negative count, which is the length of a null, skips nothing.
static inline void skip(struct connection *from, int64_t count) {
  if (count <= 0) return;
  size_t rest = (size_t)count, buffered = from->end - from->at < rest ? from->end - from->at : rest;
  from->consumed += rest;
  from->at += buffered;
  for (rest -= buffered; rest > 0;) rest -= transferred(recv(from->socket, nullptr, rest, MSG_TRUNC));
}

// Reads a length prefix, and returns what `consumed` will be at the message's end.
static inline uint64_t begin_message(struct connection *from) {
  int64_t length = get(from, 4);
  if (length < 0) fail("a response of %lld bytes", (long long)length);
  return from->consumed + (uint64_t)length;
}

static inline void end_message(struct connection *from, uint64_t end) {
  if (from->consumed != end) fail("a response's length is wrong by %lld bytes", (long long)(end - from->consumed));
}

static pthread_t threads[THREADS_MAX];
static int threads_count;

static inline void start_thread(void *(*task)(void *), void *argument) {
  if (threads_count == THREADS_MAX) fail("more than %d connections", THREADS_MAX);
  if (pthread_create(&threads[threads_count++], nullptr, task, argument) != 0) fail("no thread");
}

static inline void join_threads() {
  while (threads_count > 0) pthread_join(threads[--threads_count], nullptr);
}

static inline double seconds_since(uint64_t began_us) { return (double)(now_us() - began_us) / 1e6; }

// Of this process.
static inline double cpu_seconds() { return (double)clock() / CLOCKS_PER_SEC; }
#endif
