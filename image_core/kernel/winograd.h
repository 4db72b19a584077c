// Winograd's F(6x6, 3x3): 36 results of a 3x3 convolution from 8x8 values with 64 products in place of 324.
// https://arxiv.org/abs/1509.09308; result = A' [(G weights G') * (B' values B)] A, at the points 0, 1, -1, 2, -2, 1/2, -1/2.
// G is in binding.py.
#include "lanes.h"

#define RESULTS 6
#define VALUES 8
#define POSITIONS (VALUES * VALUES)

// B' times a column of 8 values; the result's rows lie `step` apart.
INLINE void to_products(const lanes *x, lanes *y, int step) {
    lanes even, odd;
    y[0] = fused(5.25f, x[4] - x[2], x[0] - x[6]);
    y[7 * step] = fused(5.25f, x[3] - x[5], x[7] - x[1]);
    even = fused(-4.25f, x[4], x[2] + x[6]);
    odd = fused(-4.25f, x[3], x[1] + x[5]);
    y[1 * step] = even + odd;
    y[2 * step] = even - odd;
    even = fused(0.25f, x[2], fused(-1.25f, x[4], x[6]));
    odd = fused(0.5f, x[1], fused(-2.5f, x[3], 2 * x[5]));
    y[3 * step] = even + odd;
    y[4 * step] = even - odd;
    even = fused(4, x[2], fused(-5, x[4], x[6]));
    odd = fused(2, x[1], fused(-2.5f, x[3], 0.5f * x[5]));
    y[5 * step] = even + odd;
    y[6 * step] = even - odd;
}

// A' times a column of 8 sums of products: 6 results, `step` apart.
INLINE void to_results(const lanes *x, lanes *y, int step) {
    lanes sum1 = x[1] + x[2], sum2 = x[3] + x[4], sum3 = x[5] + x[6];
    lanes difference1 = x[1] - x[2], difference2 = x[3] - x[4], difference3 = x[5] - x[6];
    y[0 * step] = x[0] + sum1 + sum2 + sum3;
    y[1 * step] = fused(2, difference2, fused(0.5f, difference3, difference1));
    y[2 * step] = fused(4, sum2, fused(0.25f, sum3, sum1));
    y[3 * step] = fused(8, difference2, fused(0.125f, difference3, difference1));
    y[4 * step] = fused(16, sum2, fused(0.0625f, sum3, sum1));
    y[5 * step] = fused(32, difference2, fused(0.03125f, difference3, difference1)) + x[7];
}

// A times a column of 6 gradients of results: the gradients of the 8 sums, `step` apart.
INLINE void from_results(const lanes *x, lanes *y, int step) {
    lanes even = x[0] + x[2] + x[4], odd = x[1] + x[3] + x[5];
    y[0] = x[0];
    y[7 * step] = x[5];
    y[1 * step] = even + odd;
    y[2 * step] = even - odd;
    even = fused(16, x[4], fused(4, x[2], x[0]));
    odd = fused(32, x[5], fused(8, x[3], 2 * x[1]));
    y[3 * step] = even + odd;
    y[4 * step] = even - odd;
    even = fused(0.0625f, x[4], fused(0.25f, x[2], x[0]));
    odd = fused(0.03125f, x[5], fused(0.125f, x[3], 0.5f * x[1]));
    y[5 * step] = even + odd;
    y[6 * step] = even - odd;
}
