// Move an image along a motion and mix it into another, in one pass over its rows.
#include "cubic.h"

#define TAPS 4  // pixels along each side that a place between them is made of

// What lies between two numbers. Where they are none, so is the result.
INLINE lanes on_the_way(lanes from, lanes to, float way) { return fused(to - from, way, from); }

// Of floats or of vectors. NaN stays.
#define WITHIN(value, limit) ((value) > (limit) ? (limit) : (value) < -(limit) ? -(limit) : (value))

// Round down, and keep the rest. What lies outside the image by far, or is no number, ends beside it.
INLINE whole split(lanes *place, int size) {
    const lanes least = -TAPS, most = size + TAPS;
    lanes value = *place > least ? *place : least;
    value = value < most ? value : most;
    whole down = __builtin_convertvector(value + TAPS, whole) - TAPS;
    *place = value - __builtin_convertvector(down, lanes);
    return down;
}

// The channels of LANES pixels fill as many vectors: give each number of one of these what its pixel has.
INLINE lanes for_channels(lanes of_pixels, int channels, int vector) {
    lanes result;
#pragma unroll  // into one shuffle; left to itself, the compiler makes a slow loop of 16 lanes
    for (int i = 0; i < LANES; i++) result[i] = of_pixels[(vector * LANES + i) / channels];
    return result;
}

// Add up 4 x 4 pixels, whose rows lie `row` apart. Of one channel the first of the result counts.
INLINE four added_up(const float *from, ptrdiff_t row, int channels, four across, four down) {
    four a = 0, b = 0, c = 0;
    for (int i = 0; i < TAPS; i++, from += row) {
        a = fused_four(load_four(from), down[i], a);
        if (channels == 1) continue;
        b = fused_four(load_four(from + 4), down[i], b);
        c = fused_four(load_four(from + 8), down[i], c);
    }
    if (channels == 1) {
        a *= across;
        return (a.x + a.y) + (a.z + a.w);
    }
    four sum = fused_four(__builtin_shufflevector(a, b, 3, 4, 5, 5), across[1], a * across[0]);
    sum = fused_four(__builtin_shufflevector(b, c, 2, 3, 4, 4), across[2], sum);
    return fused_four(__builtin_shufflevector(c, c, 1, 2, 3, 3), across[3], sum);
}

// Mix LANES pixels that come from beside each other, as most do: the sums of `added_up` in its order, for all at once.
INLINE void mix_abreast(const float *from, ptrdiff_t row, int channels, lanes x, lanes y, lanes share, lanes limit,
                        const float *other, float *result) {
#pragma unroll 3
    for (int vector = 0; vector < channels; vector++, from += LANES, other += LANES, result += LANES) {
        lanes sums[TAPS] = {}, across[TAPS];
#pragma unroll
        for (int i = 0; i < TAPS; i++) {
            lanes down = for_channels(cubic_of(i, y), channels, vector);
            across[i] = for_channels(cubic_of(i, x), channels, vector);
            for (int j = 0; j < TAPS; j++) sums[j] = fused(load(from + i * row + j * channels), down, sums[j]);
        }
        lanes moved = sums[0] * across[0];
        if (channels == 1)
            moved = (moved + sums[1] * across[1]) + (sums[2] * across[2] + sums[3] * across[3]);
        else
            for (int j = 1; j < TAPS; j++) moved = fused(sums[j], across[j], moved);
        lanes change = for_channels(share, channels, vector) * (moved - load(other));
        store(result, load(other) + WITHIN(change, limit));
    }
}

// Copy 4 x 4 pixels from over the edge, where the image goes on as it ends.
static void copy_edge(const float *image, int height, int width, int channels, int top, int left, float *near) {
    for (int i = 0; i < TAPS; i++)
        for (int j = 0; j < TAPS; j++) {
            ptrdiff_t place = (ptrdiff_t)within(top + i, height) * width + within(left + j, width);
            for (int c = 0; c < channels; c++) *near++ = image[place * channels + c];
        }
}

INLINE void mix(const float *image, int height, int width, int channels, const float *motion, int rows, float limit,
                const float *other, float *result, int first, int last) {
    ptrdiff_t line = (ptrdiff_t)width * channels;
    lanes numbers, share, x, y;
    for (int i = 0; i < LANES; i++) numbers[i] = i;
    for (int row = first; row < last; row++) {
        float place = (row + 0.5f) * rows / height - 0.5f;
        int above = place > 0 ? (int)place : 0, below = above + 1 < rows ? above + 1 : above;
        float way = place > 0 ? place - above : 0;
        for (int column = 0; column < width; column += LANES) {
            const float *here = motion + (ptrdiff_t)above * width + column, *next = motion + (ptrdiff_t)below * width + column;
            ptrdiff_t plane = (ptrdiff_t)rows * width;
            int count = width - column < LANES ? width - column : LANES;
            x = on_the_way(load_some(here, count), load_some(next, count), way) + numbers + column;
            y = on_the_way(load_some(here + plane, count), load_some(next + plane, count), way) + row;
            share = on_the_way(load_some(here + 2 * plane, count), load_some(next + 2 * plane, count), way);
            whole left = split(&x, width) - 1, top = split(&y, height) - 1;
            whole astray = (left - __builtin_convertvector(numbers, whole) - left[0]) | (top - top[0]);
            int is_inside = left[0] >= 0 && top[0] >= 0 && left[LANES - 1] + TAPS <= width && top[0] + TAPS <= height;
            if (count == LANES && is_inside && !__builtin_reduce_or(astray)) {
                mix_abreast(image + top[0] * line + left[0] * channels, line, channels, x, y, share, limit, other, result);
                other += LANES * channels, result += LANES * channels;
                continue;
            }
            for (int i = 0; i < count; i++, other += channels, result += channels) {
                float near[TAPS * TAPS * 3];
                const float *from = image + ((ptrdiff_t)top[i] * width + left[i]) * channels;
                ptrdiff_t apart = line;
                if (left[i] < 0 || top[i] < 0 || left[i] + TAPS > width || top[i] + TAPS > height) {
                    copy_edge(image, height, width, channels, top[i], left[i], near);
                    from = near, apart = TAPS * channels;
                }
                four moved = added_up(from, apart, channels, cubic(x[i]), cubic(y[i]));
                for (int c = 0; c < channels; c++) {
                    float change = share[i] * (moved[c] - other[c]);
                    result[c] = other[c] + WITHIN(change, limit);
                }
            }
        }
    }
}

// Write the rows from `first` to before `last` of an image's mixture with another.
//
// image: (height, width, channels), 1 or 3 of them. motion: (3, rows, width), rows as many as there are: how far right and
// down of a pixel the image is looked at, and which share of the result it has. other, result: those rows alone; may be
// the same. limit: how far a result may be from `other`.
void carry(const float *image, int height, int width, int channels, const float *motion, int rows, float limit,
           const float *other, float *result, int first, int last) {
    if (channels == 1)
        mix(image, height, width, 1, motion, rows, limit, other, result, first, last);
    else
        mix(image, height, width, 3, motion, rows, limit, other, result, first, last);
}
