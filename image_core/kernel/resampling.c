// Filter a plane onto another grid, from and to bytes, 16-bit words or floats, one row at a time.
#include "lanes.h"

#define EACH_TYPE(size, DO) if (size == 1) { DO(uint8_t) } else if (size == 2) { DO(uint16_t) } else { DO(float) }

// Sample i is the sum of `taps` weights, from weights[i * taps] on, times the samples from starts[i] on.
// is_shift: all have the same weights, and each starts one after the other. Otherwise taps is a multiple of 4.
typedef struct { const int32_t *starts; const float *weights; int count, taps, is_shift; } filter;

// size: bytes of a sample. stride: samples from one row to the next.
typedef struct { void *samples; int height, width, stride, size; } plane;

static void filter_down(const plane *from, const filter *down, int row, float *restrict line) {
    int width = from->width;
    for (int tap = 0; tap < down->taps; tap++) {
        float weight = down->weights[(ptrdiff_t)row * down->taps + tap];
        ptrdiff_t start = (ptrdiff_t)within(down->starts[row] + tap, from->height) * from->stride;
#define ADD(type) \
    const type *source = (const type *)from->samples + start; \
    for (int x = 0; x < width; x++) line[x] = (tap ? line[x] : 0) + weight * source[x];
        if (tap && !weight) continue;
        EACH_TYPE(from->size, ADD)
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

static void filter_across(const float *line, const filter *across, float *restrict sums) {
    int count = across->count, taps = across->taps;
    for (int tap = 0; across->is_shift && tap < taps; tap++) {
        const float *source = line + across->starts[0] + tap, weight = across->weights[tap];
        for (int x = 0; x < count; x++) sums[x] = (tap ? sums[x] : 0) + weight * source[x];
    }
    if (across->is_shift) return;
    if (taps == 4) filter_fours(line, across, 4, sums);
    else if (taps == 8) filter_fours(line, across, 8, sums);
    else if (taps == 12) filter_fours(line, across, 12, sums);
    else filter_fours(line, across, taps, sums);
}

// Write rows of `to`, times `gain`; whole numbers are rounded and clipped to `peak`. Past its edges `from` repeats.
//
// margin: how far `across` reaches over them. scratch: a row of `from` with both margins, and one of `to`.
void resample(const plane *from, const plane *to, const filter *down, const filter *across, int margin, float gain,
              float peak, float *scratch, int first, int last) {
    float *line = scratch + margin, *restrict sums = line + from->width + margin;
    int width = to->width;
    for (ptrdiff_t row = first; row < last; row++) {
        filter_down(from, down, row, line);
        for (int x = 1; x <= margin; x++) line[-x] = line[0], line[from->width - 1 + x] = line[from->width - 1];
        filter_across(line, across, sums);
#define STORE(type) \
    type *restrict target = (type *)to->samples + row * to->stride; \
    for (int x = 0; x < width; x++) { \
        float value = gain * sums[x], clipped = value > 0 ? value < peak ? value : peak : 0; \
        target[x] = sizeof(type) == 4 ? value : (type)(int)(clipped + 0.5f); \
    }
        EACH_TYPE(to->size, STORE)
    }
}
