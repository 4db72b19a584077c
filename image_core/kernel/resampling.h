// Filter one row of a plane of bytes, 16-bit words or floats onto another grid.
#include "lanes.h"

#define EACH_TYPE(size, DO) if (size == 1) { DO(uint8_t) } else if (size == 2) { DO(uint16_t) } else { DO(float) }

// Sample i is the sum of `taps` weights, from weights[i * taps] on, times the samples from starts[i] on.
// is_shift: all have the same weights, and each starts one after the other. Otherwise taps is a multiple of 4.
// by_tap: the weights as [count / 16][taps][16]. used: a bit for each tap that is not always 0.
// pitch: 1 or 2 if n neighbours start within so many times n samples, else 0.
typedef struct { const int32_t *starts; const float *weights, *by_tap; int64_t count, taps, is_shift, used, pitch; } filter;

// size: bytes of a sample. stride: bytes from one row to the next. step: samples from one to the next, 1 or 3.
typedef struct { char *samples; int64_t height, width, stride, step, size; } plane;

// Add up to four weighted rows to `sums`, or start with them.
static void accumulate(const void **rows, const float *weights, int count, int size, bool adds, ptrdiff_t width, float *restrict sums) {
#define TERM(type, i) weights[i] * ((const type *)rows[i])[x]
#define EACH_SAMPLE for (ptrdiff_t x = 0; x < width; x++) sums[x] = (adds ? sums[x] : 0)
#define SUM(type) \
    if (count == 1) EACH_SAMPLE + TERM(type, 0); \
    else if (count == 2) EACH_SAMPLE + TERM(type, 0) + TERM(type, 1); \
    else if (count == 3) EACH_SAMPLE + TERM(type, 0) + TERM(type, 1) + TERM(type, 2); \
    else EACH_SAMPLE + TERM(type, 0) + TERM(type, 1) + TERM(type, 2) + TERM(type, 3);
    EACH_TYPE(size, SUM)
}

static void filter_down(const plane *from, int start, const float *weights, int taps, float *sums) {
    const void *rows[4];
    float factors[4];
    for (int tap = 0, count = 0, passes = 0; tap < taps; tap++) {
        rows[count] = from->samples + within(start + tap, from->height) * from->stride, factors[count] = weights[tap];
        count += weights[tap] || (tap == taps - 1 && !count && !passes);
        if (count == 4 || (count && tap == taps - 1)) accumulate(rows, factors, count, from->size, passes++, from->width, sums), count = 0;
    }
}

// Four partial sums of sample x.
INLINE four weigh(const float *line, const filter *across, int taps, ptrdiff_t x) {
    const float *source = line + across->starts[x], *weights = across->weights + x * taps;
    four sum = load_four(source) * load_four(weights);
    for (int tap = 4; tap < taps; tap += 4) sum += load_four(source + tap) * load_four(weights + tap);
    return sum;
}

INLINE four add_pairs(four a, four b) { return __builtin_shufflevector(a, b, 0, 2, 4, 6) + __builtin_shufflevector(a, b, 1, 3, 5, 7); }

// Four samples share the additions across lanes.
INLINE void filter_fours(const float *line, const filter *across, int taps, float *restrict sums) {
    int x = 0;
#define AT(i) weigh(line, across, taps, x + i)
    for (; x + 4 <= across->count; x += 4) store_four(sums + x, add_pairs(add_pairs(AT(0), AT(1)), add_pairs(AT(2), AT(3))));
    for (; x < across->count; x++) sums[x] = add_pairs(add_pairs(AT(0), 0), 0).x;
}

#ifdef __AVX2__
INLINE lanes permute(lanes values, whole places) {
    __asm__("vpermps %0, %1, %0" : "+v"(values) : "v"(places));
    return values;
}

// The same sums in the same order, for LANES samples at once. Reads and writes past the end of both rows.
INLINE void filter_lanes(const float *line, filter across, int pitch, float *restrict sums) {
    for (ptrdiff_t x = 0; x < across.count; x += LANES) {
        const int32_t *starts = across.starts + x;
        int first = __builtin_elementwise_min(starts[0], __builtin_elementwise_min(starts[1], starts[2]));  // of RGB
        whole places = as_whole(load((const float *)starts)) - first;
        const float *source = line + first, *weights = across.by_tap + (x & -16) * across.taps + (x & 15);
        lanes parts[4] = {};
        for (int64_t used = across.used; used; used >>= 4, source += 4, weights += 4 * 16)
#pragma unroll
            for (int i = 0; i < 4; i++) {
                if (!(used >> i & 1)) continue;
                lanes values = permute(load(source + i), places);
                if (pitch == 2) values = places < LANES ? values : permute(load(source + i + LANES), places);
                parts[i] += values * load(weights + 16 * i);
            }
        store(sums + x, (parts[0] + parts[1]) + (parts[2] + parts[3]));
    }
}
#endif

static void filter_across(const float *line, const filter *across, float *restrict sums) {
    int taps = across->taps;
    plane shifted = {(char *)(line + across->starts[0]), taps, across->count, sizeof(float), 1, sizeof(float)};
    if (across->is_shift) filter_down(&shifted, 0, across->weights, taps, sums);
#ifdef __AVX2__
    else if (across->pitch == 1) filter_lanes(line, *across, 1, sums);
    else if (across->pitch == 2) filter_lanes(line, *across, 2, sums);
#endif
    else if (taps == 4) filter_fours(line, across, 4, sums);
    else if (taps == 8) filter_fours(line, across, 8, sums);
    else if (taps == 12) filter_fours(line, across, 12, sums);
    else filter_fours(line, across, taps, sums);
}
