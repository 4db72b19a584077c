// Warp a plane in blocks of 4 x 4 pixels, as a codec does: with one vector a block, the bicubic filter is separable.
#include "cubic.h"

#define BLOCK 4
#define READ (BLOCK + 3)
#define ABREAST (LANES / BLOCK)  // blocks that are computed at once

// Return the whole part of places, and leave their fractions. Far outside the plane, and for NaN, all samples are the edge's.
INLINE whole whole_part(lanes *place, int size) {
    lanes least = -READ, most = size + READ, above = *place > least ? *place : least, inside = above < most ? above : most;
    whole below = __builtin_convertvector(inside + READ, whole) - READ;
    *place = inside - __builtin_convertvector(below, lanes);
    return below;
}

INLINE lanes weighted(lanes a, lanes b, lanes c, lanes d, const lanes *weights) {
    return fused(d, weights[3], fused(c, weights[2], fused(b, weights[1], a * weights[0])));
}

// Return four samples of each block.
INLINE lanes load_blocks(const float **from, ptrdiff_t offset) {
#define TWO(i) __builtin_shufflevector(load_four(from[i] + offset), load_four(from[i + 1] + offset), 0, 1, 2, 3, 4, 5, 6, 7)
#if LANES == 16
    return __builtin_shufflevector(TWO(0), TWO(2), 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15);
#elif LANES == 8
    return TWO(0);
#else
    return load_four(*from + offset);
#endif
}

// Copy the samples of a block from over the edge, where the plane goes on as it ends.
[[gnu::noinline]] static const float *copy_block(const float *plane, int height, int width, int top, int left, float *edge) {
#pragma clang loop vectorize(disable) unroll(disable)
    for (int i = 0; i < READ; i++)
#pragma unroll
        for (int j = 0; j < READ; j++) edge[i * READ + j] = plane[(ptrdiff_t)within(top + i, height) * width + within(left + j, width)];
    return edge;
}

// Return samples from `shift` on, of the first and the last four of each block's seven.
INLINE lanes slide(lanes first, lanes last, int shift) {
#ifdef __AVX2__
    __asm__("" : "+v"(first), "+v"(last));  // or the compiler shuffles each block by itself
#endif
    lanes result;
#pragma unroll
    for (int i = 0; i < LANES; i++) result[i] = i % BLOCK + shift < BLOCK ? first[i + shift] : last[i + shift - 3];
    return result;
}

// Write share * (the warped plane - base) + added to rows of blocks of `result`. All four are (height, width).
// base and added may be NULL, and added may be the result.
//
// motion: three planes with a sample for each block: how far right and down the plane is read, and the share.
// phase_error: see warp.py.
void warp_blocks(const float *plane, const float *base, const float *added, int height, int width, const float *motion,
                 float phase_error, float *result, [[maybe_unused]] float *scratch, int first, int last) {
    ptrdiff_t columns = (width + BLOCK - 1) / BLOCK, blocks = columns * ((height + BLOCK - 1) / BLOCK);
    lanes corners;
    for (int i = 0; i < LANES; i++) corners[i] = i & -BLOCK;
    for (int row = first * BLOCK; row < last * BLOCK; row += BLOCK)
        for (int column = 0; column < width; column += LANES) {
            lanes moved[3], across[4], down[4], lines[READ];
#pragma unroll
            for (int k = 0; k < 3; k++) {
                ptrdiff_t at = k * blocks + row / BLOCK * columns + column / BLOCK;
                lanes own = load_some(motion + at, 3 * blocks - at);
#pragma unroll
                for (int i = 0; i < LANES; i++) moved[k][i] = own[i / BLOCK];
            }
            bool is_used = __builtin_reduce_or(moved[2] != 0);
            if (!is_used && added == result) continue;
            lanes x = corners + (float)column + moved[0], y = (float)row + moved[1];
            whole left = whole_part(&x, width) - 1, top = whole_part(&y, height) - 1;
            x -= phase_error * x * (1 - x) * (1 - 2 * x), y -= phase_error * y * (1 - y) * (1 - 2 * y);
            for (int tap = 0; tap < 4; tap++) across[tap] = cubic_of(tap, x), down[tap] = cubic_of(tap, y);
            bool is_inside = !__builtin_reduce_or((left | top | (width - READ - left) | (height - READ - top)) < 0);
            float edge[ABREAST][READ * READ];
            const float *from[ABREAST];
#pragma unroll
            for (int k = 0; k < ABREAST; k++) {
                int u = left[BLOCK * k], v = top[BLOCK * k];
                from[k] = is_inside ? plane + (ptrdiff_t)v * width + u : copy_block(plane, height, width, v, u, edge[k]);
            }
#pragma unroll
            for (ptrdiff_t i = 0; i < READ; i++) {
                lanes a = load_blocks(from, i * (is_inside ? width : READ)), d = load_blocks(from, i * (is_inside ? width : READ) + 3);
                lines[i] = weighted(a, slide(a, d, 1), slide(a, d, 2), d, across);
            }
#pragma unroll
            for (int i = 0; i < BLOCK; i++) {
                if (row + i >= height) continue;
                ptrdiff_t at = (ptrdiff_t)(row + i) * width + column, count = width - column;
                __builtin_prefetch(plane + at + 2 * BLOCK * width, 0, 2), __builtin_prefetch(result + at + BLOCK * width, 0, 2);
                lanes value = weighted(lines[i], lines[i + 1], lines[i + 2], lines[i + 3], down);
                value = moved[2] * (base ? value - load_some(base + at, count) : value);
                if (added) value += load_some(added + at, count);
                if (count >= LANES) store(result + at, value);
                else for (int j = 0; j < count; j++) result[at + j] = value[j];
            }
        }
}
