/* Computes CRC-32C with the CPU's instruction if there is one, and otherwise
 * with eight tables. */
#include "chorad/base/crc32c.h"

#include "chorad/base/be.h"
#include "crc32c_tables.h"

#include <sys/auxv.h>

#define POLY 0x82f63b78U

static uint32_t tables[8][256];

/* Updates a CRC without the initial and final inversion, so that calls can be
 * chained. */
typedef uint32_t (*update_cb)(uint32_t crc, const uint8_t *p, size_t len);

uint32_t crc32c_tables(uint32_t crc, const uint8_t *p, size_t len)
{
    /* Slicing-by-8: the eight table lookups are independent, whereas in the
     * bytewise loop each depends on the previous one. */
    for (; len >= 8; p += 8, len -= 8) {
        uint64_t v = le_get_u64(p) ^ crc;

        crc = tables[7][v & 0xff] ^ tables[6][v >> 8 & 0xff] ^
              tables[5][v >> 16 & 0xff] ^ tables[4][v >> 24 & 0xff] ^
              tables[3][v >> 32 & 0xff] ^ tables[2][v >> 40 & 0xff] ^
              tables[1][v >> 48 & 0xff] ^ tables[0][v >> 56];
    }
    for (; len > 0; p++, len--)
        crc = crc >> 8 ^ tables[0][(crc ^ *p) & 0xff];
    return crc;
}

static void make_tables(void)
{
    for (uint32_t i = 0; i < 256; i++) {
        uint32_t crc = i;

        for (int bit = 0; bit < 8; bit++)
            crc = crc >> 1 ^ (crc & 1 ? POLY : 0);
        tables[0][i] = crc;
    }
    for (uint32_t i = 0; i < 256; i++) {
        for (int k = 1; k < 8; k++) {
            uint32_t crc = tables[k - 1][i];

            tables[k][i] = crc >> 8 ^ tables[0][crc & 0xff];
        }
    }
}

static update_cb update = crc32c_tables;

/* A CRC is a polynomial over GF(2) with x^0 in its top bit. Appending n zero bytes
 * multiplies it by x^(8n). powers[k][d] is that factor for n = d * 256^k. */
#define POLY_ONE 0x80000000U

static uint32_t powers[8][256];

/* Returns a * b modulo the CRC's polynomial. */
static uint32_t multiply(uint32_t a, uint32_t b)
{
    uint64_t product = 0;
    uint32_t high;

    for (unsigned bit = 0; bit < 32; bit++)
        product ^= (uint64_t)b * (a & UINT32_C(1) << bit);
    /* Reduce the terms from x^32 upwards with the tables, as if they were four
     * message bytes. */
    high = (uint32_t)product << 1;
    return (uint32_t)(product >> 31) ^ tables[3][high & 0xff] ^
           tables[2][high >> 8 & 0xff] ^ tables[1][high >> 16 & 0xff] ^
           tables[0][high >> 24];
}

static void make_powers(void)
{
    uint32_t step = POLY_ONE >> 8;

    for (int k = 0; k < 8; k++) {
        powers[k][0] = POLY_ONE;
        for (int d = 1; d < 256; d++)
            powers[k][d] = multiply(powers[k][d - 1], step);
        step = multiply(powers[k][255], step);
    }
}

uint32_t crc32c_combine(uint32_t crc_a, uint32_t crc_b, uint64_t len_b)
{
    for (int k = 0; len_b > 0; k++, len_b >>= 8)
        crc_a = multiply(crc_a, powers[k][len_b & 0xff]);
    return crc_a ^ crc_b;
}

#if defined(__x86_64__)

#define CRC_TARGET __attribute__((target("sse4.2")))
#define CRC_U64 __builtin_ia32_crc32di
#define CRC_U8 __builtin_ia32_crc32qi
#define CRC_SUPPORTED() (__builtin_cpu_init(), __builtin_cpu_supports("sse4.2"))

#elif defined(__aarch64__)

/* The builtins are used because, before version 16, Clang's arm_acle.h declares
 * the CRC intrinsics only with -march=...+crc. */
#if defined(__clang__)
#define CRC_TARGET __attribute__((target("crc")))
#define CRC_U64 __builtin_arm_crc32cd
#define CRC_U8 __builtin_arm_crc32cb
#else
#define CRC_TARGET __attribute__((target("+crc")))
#define CRC_U64 __builtin_aarch64_crc32cx
#define CRC_U8 __builtin_aarch64_crc32cb
#endif
#define CRC_SUPPORTED() ((getauxval(AT_HWCAP) & HWCAP_CRC32) != 0)

#endif

#if defined(CRC_TARGET)

/* On common x86-64 CPUs, the instruction takes three cycles but can start every
 * cycle. So three adjacent stretches of the input are computed in parallel and
 * then combined. Combining advances a stretch's CRC over the length of the next
 * stretch. That operation is linear, so a table can do it. Long stretches need
 * less combining per byte, but do not fit short inputs, so there are two
 * lengths. */
#define LONG_STRETCH ((size_t)1024)
#define SHORT_STRETCH ((size_t)128)

typedef uint32_t move_table[4][256];

static move_table over_long;
static move_table over_short;

static void make_move(move_table over, size_t len)
{
    static const uint8_t zeros[LONG_STRETCH];
    uint32_t moved[32];

    for (int bit = 0; bit < 32; bit++)
        moved[bit] = crc32c_tables(UINT32_C(1) << bit, zeros, len);
    for (int k = 0; k < 4; k++) {
        for (uint32_t i = 0; i < 256; i++) {
            uint32_t crc = 0;

            for (int bit = 0; bit < 8; bit++)
                crc ^= i >> bit & 1 ? moved[k * 8 + bit] : 0;
            over[k][i] = crc;
        }
    }
}

static uint32_t move_crc(move_table over, uint32_t crc)
{
    return over[0][crc & 0xff] ^ over[1][crc >> 8 & 0xff] ^
           over[2][crc >> 16 & 0xff] ^ over[3][crc >> 24];
}

CRC_TARGET static uint64_t crc_step(uint64_t crc, const uint8_t *p)
{
    return CRC_U64(crc, le_get_u64(p));
}

/* The first stretch continues the CRC so far, and the other two start at zero.
 * The results can be combined because the CRC is linear. */
CRC_TARGET static inline uint64_t three_abreast(uint64_t a, const uint8_t *p,
                                                size_t stretch, move_table over)
{
    uint64_t b = 0;
    uint64_t c = 0;

    for (size_t i = 0; i < stretch; i += 8) {
        a = crc_step(a, p + i);
        b = crc_step(b, p + stretch + i);
        c = crc_step(c, p + 2 * stretch + i);
    }
    b ^= move_crc(over, (uint32_t)a);
    return c ^ move_crc(over, (uint32_t)b);
}

CRC_TARGET static uint32_t update_by_instruction(uint32_t crc, const uint8_t *p,
                                                 size_t len)
{
    uint64_t a = crc;

    for (; len >= 3 * LONG_STRETCH; p += 3 * LONG_STRETCH) {
        a = three_abreast(a, p, LONG_STRETCH, over_long);
        len -= 3 * LONG_STRETCH;
    }
    for (; len >= 3 * SHORT_STRETCH; p += 3 * SHORT_STRETCH) {
        a = three_abreast(a, p, SHORT_STRETCH, over_short);
        len -= 3 * SHORT_STRETCH;
    }
    for (; len >= 8; p += 8, len -= 8)
        a = crc_step(a, p);
    crc = (uint32_t)a;
    for (; len > 0; p++, len--)
        crc = CRC_U8(crc, *p);
    return crc;
}

#endif

/* Runs before main, so that no call has to check whether the tables are
 * initialized. */
__attribute__((constructor)) static void setup_crc32c(void)
{
    make_tables();
    make_powers();
#if defined(CRC_TARGET)
    if (CRC_SUPPORTED()) {
        make_move(over_long, LONG_STRETCH);
        make_move(over_short, SHORT_STRETCH);
        update = update_by_instruction;
    }
#endif
}

uint32_t crc32c(uint32_t crc, const void *data, size_t len)
{
    return len == 0 ? crc : ~update(~crc, data, len);
}
