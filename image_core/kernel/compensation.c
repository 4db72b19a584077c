// Warp a plane in blocks of 4 x 4 pixels, as a codec does: with one vector a block, the bicubic filter is separable.
#include "cubic.h"

#define BLOCK 4
#define READ (BLOCK + 3)

// Return the whole part of a place, and leave its fraction. Far outside the plane, and for NaN, all samples are the edge's.
INLINE int whole_part(float *place, int size) {
    float inside = *place > -READ ? *place < size + READ ? *place : size + READ : -READ;
    int below = (int)(inside + READ) - READ;
    *place = inside - below;
    return below;
}

INLINE four weighted(four a, four b, four c, four d, four weights) {
    return fused_four(d, weights.w, fused_four(c, weights.z, fused_four(b, weights.y, a * weights.x)));
}

// Add share * (the warped plane - base) to rows of blocks of `result`. All three are (height, width); base may be NULL.
//
// motion: for each block, how far right and down the plane is read, and the share.
void add_warped(const float *plane, const float *base, int height, int width, const float *motion, float *result,
                [[maybe_unused]] float *scratch, int first, int last) {
    motion += (ptrdiff_t)first * 3 * ((width + BLOCK - 1) / BLOCK);
    for (int row = first * BLOCK; row < last * BLOCK; row += BLOCK)
        for (int column = 0; column < width; column += BLOCK, motion += 3) {
            float x = column + motion[0], y = row + motion[1], share = motion[2], edge[READ * READ];
            if (!share) continue;
            int left = whole_part(&x, width) - 1, top = whole_part(&y, height) - 1;
            bool is_inside = left >= 0 && top >= 0 && left + READ <= width && top + READ <= height;
#pragma nounroll
            for (int i = 0; !is_inside && i < READ * READ; i++)
                edge[i] = plane[(ptrdiff_t)within(top + i / READ, height) * width + within(left + i % READ, width)];
            const float *from = is_inside ? plane + (ptrdiff_t)top * width + left : edge;
            four across = cubic(x), down = cubic(y), lines[READ];
#pragma unroll
            for (int i = 0; i < READ; i++, from += is_inside ? width : READ)
                lines[i] = weighted(load_four(from), load_four(from + 1), load_four(from + 2), load_four(from + 3), across);
            bool is_whole = row + BLOCK <= height && column + BLOCK <= width;
#pragma unroll
            for (int i = 0; i < BLOCK; i++) {
                four warped = weighted(lines[i], lines[i + 1], lines[i + 2], lines[i + 3], down);
                ptrdiff_t at = (ptrdiff_t)(row + i) * width + column;
                if (is_whole)
                    store_four(result + at, load_four(result + at) + share * (base ? warped - load_four(base + at) : warped));
                else
                    for (int j = 0; j < BLOCK && row + i < height && column + j < width; j++)
                        result[at + j] += share * (base ? warped[j] - base[at + j] : warped[j]);
            }
        }
}
