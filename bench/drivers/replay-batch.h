// Builds a record batch (magic 2) without a producer id.
#include "wire.h"
#include <lz4frame.h>
#include <zstd.h>

enum codec { NONE = 0, LZ4 = 3, ZSTD = 4 };

static enum codec codec_named(const char *name) {
  if (strcmp(name, "none") == 0) return NONE;
  if (strcmp(name, "lz4") == 0) return LZ4;
  if (strcmp(name, "zstd") == 0) return ZSTD;
  fail("codec=%s: expected none, lz4 or zstd", name);
}

static uint32_t crc32c(const uint8_t *bytes, size_t count) {
  uint32_t crc = ~0u;
  for (size_t i = 0; i < count; i++) {
    crc ^= bytes[i];
    for (int bit = 0; bit < 8; bit++) crc = crc >> 1 ^ (crc & 1 ? 0x82f63b78u : 0);
  }
  return ~crc;
}

static void put_varint(struct output *out, int64_t value) {
  uint64_t rest = (uint64_t)value << 1 ^ (uint64_t)(value >> 63);
  for (; rest >= 0x80; rest >>= 7) put(out, 1, (int64_t)(rest & 0x7f) | 0x80);
  put(out, 1, (int64_t)rest);
}

static void put_compressed(struct output *out, enum codec codec, const struct output *plain) {
  // Kafka reads only independent blocks.
  LZ4F_preferences_t frame = {.frameInfo = {.blockSizeID = LZ4F_max64KB, .blockMode = LZ4F_blockIndependent}};
  size_t room = codec == LZ4 ? LZ4F_compressFrameBound(plain->length, &frame) : ZSTD_compressBound(plain->length);
  uint8_t *to = extend(out, room);
  size_t used = codec == LZ4 ? LZ4F_compressFrame(to, room, plain->bytes, plain->length, &frame)
                             : ZSTD_compress(to, room, plain->bytes, plain->length, ZSTD_CLEVEL_DEFAULT);
  if (codec == LZ4 ? LZ4F_isError(used) : ZSTD_isError(used)) fail("compression failed");
  out->length -= room - used;
}

// `values` holds `records` values of `size` bytes.
static void put_batch(struct output *out, enum codec codec, const char *values, int records, size_t size) {
  struct output plain = {}, record = {};
  for (int i = 0; i < records; i++) {
    record.length = 0;
    put(&record, 1, 0);      // attributes
    put_varint(&record, 0);  // timestamp delta
    put_varint(&record, i);  // offset delta
    put_varint(&record, -1); // key
    put_varint(&record, (int64_t)size);
    put_bytes(&record, values + (size_t)i * size, size);
    put_varint(&record, 0); // headers
    put_varint(&plain, (int64_t)record.length);
    put_bytes(&plain, record.bytes, record.length);
  }
  int64_t timestamp = (int64_t)time(nullptr) * 1000;
  put(out, 8, 0); // base offset
  size_t batch = begin_sized(out);
  put(out, 4, -1); // leader epoch
  put(out, 1, 2);  // magic
  put(out, 4, 0);  // checksum
  size_t checked = out->length;
  put(out, 2, codec);
  put(out, 4, records - 1);
  put(out, 8, timestamp);
  put(out, 8, timestamp);
  put(out, 8, -1); // producer id
  put(out, 2, -1); // producer epoch
  put(out, 4, -1); // base sequence
  put(out, 4, records);
  if (codec == NONE) put_bytes(out, plain.bytes, plain.length);
  else put_compressed(out, codec, &plain);
  end_sized(out, batch);
  store(out->bytes + checked - 4, 4, crc32c(out->bytes + checked, out->length - checked));
  free(plain.bytes);
  free(record.bytes);
}
