/* Compresses and decompresses byte streams with libzstd. */
#include "chorad/filter.h"

#include <stdlib.h>
#include <zstd.h>

/* Level 1, the fastest regular level, takes little CPU time from the member
 * that is being backed up. */
#define COMPRESSION_LEVEL 1
/* The decompressor accepts windows of up to 8 MiB, the largest with which the
 * zstd program compresses without --ultra or --long. */
#define WINDOW_LOG_MAX 23
#define BUFFER_BYTES ((size_t)128 << 10)

struct compressor {
    struct byte_sink base;
    struct byte_sink *next;
    ZSTD_CCtx *context;
    uint8_t buffer[BUFFER_BYTES];
};

static int compress_bytes(struct compressor *sink, struct bytes data,
                          ZSTD_EndDirective directive, struct errmsg *msg)
{
    ZSTD_inBuffer in = {data.data, data.len, 0};

    for (;;) {
        ZSTD_outBuffer out = {sink->buffer, sizeof(sink->buffer), 0};
        size_t left = ZSTD_compressStream2(sink->context, &out, &in, directive);
        int err;

        if (ZSTD_isError(left))
            return err_set(msg, ERR_IO, "zstd compression failed: %s",
                           ZSTD_getErrorName(left));
        err = byte_sink_write(sink->next, out.dst, out.pos, msg);
        if (err < 0 ||
            (directive == ZSTD_e_end ? left == 0 : in.pos == in.size))
            return err;
    }
}

static int compressor_write(struct byte_sink *base, struct bytes data,
                            struct errmsg *msg)
{
    return compress_bytes((struct compressor *)base, data, ZSTD_e_continue,
                          msg);
}

static int compressor_finish(struct byte_sink *base, struct errmsg *msg)
{
    struct compressor *sink = (struct compressor *)base;
    int err = compress_bytes(sink, bytes_of("", 0), ZSTD_e_end, msg);

    return err < 0 ? err : byte_sink_finish(sink->next, msg);
}

static void compressor_close(struct byte_sink *base)
{
    struct compressor *sink = (struct compressor *)base;

    (void)ZSTD_freeCCtx(sink->context);
    byte_sink_close(sink->next);
    free(sink);
}

int filter_compress(struct byte_sink **sink, struct errmsg *msg)
{
    ZSTD_CCtx *context = ZSTD_createCCtx();
    struct compressor *filter;

    if (context == NULL ||
        ZSTD_isError(ZSTD_CCtx_setParameter(context, ZSTD_c_compressionLevel,
                                            COMPRESSION_LEVEL)) ||
        ZSTD_isError(ZSTD_CCtx_setParameter(context, ZSTD_c_checksumFlag, 1))) {
        (void)ZSTD_freeCCtx(context);
        return err_set(msg, ERR_NOMEM, "cannot create a zstd compressor");
    }
    filter = mem_alloc(sizeof(*filter));
    filter->base = (struct byte_sink){compressor_write, compressor_finish,
                                      compressor_close};
    filter->next = *sink;
    filter->context = context;
    *sink = &filter->base;
    return 0;
}

struct decompressor {
    struct byte_source base;
    struct byte_source *next;
    ZSTD_DCtx *context;
    ZSTD_inBuffer in;
    bool frame_complete;
    uint8_t buffer[BUFFER_BYTES];
};

static int decompressor_read(struct byte_source *base, void *data, size_t cap,
                             size_t *len, struct errmsg *msg)
{
    struct decompressor *source = (struct decompressor *)base;
    ZSTD_inBuffer *in = &source->in;
    ZSTD_outBuffer out = {data, cap, 0};

    while (out.pos == 0) {
        size_t left;

        if (in->pos == in->size) {
            int err = byte_source_read(source->next, source->buffer,
                                       sizeof(source->buffer), &in->size, msg);

            if (err < 0)
                return err;
            in->pos = 0;
        }
        if (in->size == 0 && source->frame_complete)
            break;
        left = ZSTD_decompressStream(source->context, &out, in);
        if (ZSTD_isError(left))
            return err_set(msg, ERR_CORRUPT,
                           "the compressed data is damaged: %s",
                           ZSTD_getErrorName(left));
        source->frame_complete = left == 0;
        if (in->size == 0 && out.pos == 0 && left != 0)
            return err_set(msg, ERR_CORRUPT,
                           "the compressed data is truncated");
    }
    *len = out.pos;
    return 0;
}

static void decompressor_close(struct byte_source *base)
{
    struct decompressor *source = (struct decompressor *)base;

    (void)ZSTD_freeDCtx(source->context);
    byte_source_close(source->next);
    free(source);
}

int filter_decompress(struct byte_source **source, struct errmsg *msg)
{
    ZSTD_DCtx *context = ZSTD_createDCtx();
    struct decompressor *filter;

    if (context == NULL || ZSTD_isError(ZSTD_DCtx_setParameter(
                               context, ZSTD_d_windowLogMax, WINDOW_LOG_MAX))) {
        (void)ZSTD_freeDCtx(context);
        return err_set(msg, ERR_NOMEM, "cannot create a zstd decompressor");
    }
    filter = mem_alloc(sizeof(*filter));
    filter->base = (struct byte_source){decompressor_read, decompressor_close};
    filter->next = *source;
    filter->context = context;
    filter->in = (ZSTD_inBuffer){filter->buffer, 0, 0};
    filter->frame_complete = false;
    *source = &filter->base;
    return 0;
}
