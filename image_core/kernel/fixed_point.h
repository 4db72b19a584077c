// Multiply as product.h does, in 16-bit integers: x86 computes twice as many of these at once.
//
// Each row of inputs and each output's weights have a scale of their own. The sums are exact, so the order in which a
// processor adds them changes no bit. Of each 16 inputs, numbers i and i + 8 share the place of one float.
#pragma once
#include "product.h"

#define LARGEST_INPUT 16383  // binding.py scales the weights so that no sum overflows

typedef float half_block __attribute__((ext_vector_type(8), aligned(4), may_alias));
typedef uint32_t eight_pairs __attribute__((ext_vector_type(8), aligned(4), may_alias));
typedef int32_t pair __attribute__((may_alias));

// Return the larger of each two neighbouring lanes, first of `a`, then of `b`.
INLINE whole larger_neighbours(whole a, whole b) {
    whole even, odd;
    even.lo = a.even, even.hi = b.even, odd.lo = a.odd, odd.hi = b.odd;
    return __builtin_elementwise_max(even, odd);
}

// Round up to 64 rows of `count` floats to pairs of integers, and write the unit of each row. Both are multiples of 16.
// NaN makes that NaN. One pass over all rows for each step, or the processor would wait for every maximum and quotient.
INLINE void quantize(const float *values, int rows, int count, float *pairs, float *units) {
    float gains[64];
    for (int row = 0; row < rows; row += LANES) {
        whole most[LANES];  // positive floats sort like their bits
        for (int i = 0; i < LANES; i++) {
            most[i] = as_whole(load(values + (row + i) * count)) & INT32_MAX;
            for (int c = LANES; c < count; c += LANES)
                most[i] = __builtin_elementwise_max(most[i], as_whole(load(values + (row + i) * count + c)) & INT32_MAX);
        }
        for (int left = LANES; left > 1; left /= 2)
            for (int i = 0; i < left / 2; i++) most[i] = larger_neighbours(most[2 * i], most[2 * i + 1]);
        lanes largest = as_lanes(__builtin_elementwise_max(most[0], as_whole(1e-20f)));
        store(gains + row, LARGEST_INPUT / largest);
        store(units + row, largest * (1.0f / LARGEST_INPUT));
    }
    for (int row = 0; row < rows; row++)
        for (int c = 0; c < count; c += 16, values += 16, pairs += 8) {
            half_block gain = gains[row], shift = 12582912;  // rounds as in `inverse_sigmoid`
            eight_pairs low = __builtin_bit_cast(eight_pairs, FUSED(*(const half_block *)values, gain, shift));
            eight_pairs high = __builtin_bit_cast(eight_pairs, FUSED(*(const half_block *)(values + 8), gain, shift));
            *(eight_pairs *)pairs = (low & 0xffff) | high << 16;
        }
}

// Add to each lane the products of two pairs. In assembly, since the compiler would regroup the sums and run out of registers.
INLINE whole add_products(whole total, whole a, whole b) {
#if LANES == 16 && defined __AVX512VNNI__
    __asm__("vpdpwssd %1, %2, %0" : "+v"(total) : "v"(a), "v"(b));
#elif (LANES == 16 && defined __AVX512BW__) || (LANES == 8 && defined __AVX2__)
    whole products;
    __asm__("vpmaddwd %2, %3, %1\n\tvpaddd %1, %0, %0" : "+v"(total), "=&v"(products) : "v"(a), "v"(b));
#else
    total += (a << 16 >> 16) * (b << 16 >> 16) + (a >> 16) * (b >> 16);
#endif
    return total;
}

// Floats from one row to the next: of its integers, of its unit, and of its sums.
typedef struct { ptrdiff_t rows, units, sums; } steps;

INLINE void multiply_fixed_vectors(const float *rows, const float *units, steps apart, const float *weights,
                                   const float *weight_units, int pairs, float *sums, int vectors) {
    whole totals[ROWS][3] = {}, factors[3];
#pragma unroll 1
    for (int c = 0; c < pairs; c++, weights += (vectors == 3 ? 3 : 2) * LANES) {
        for (int v = 0; v < vectors; v++) {
            if (v * LANES % 16 == 0) __builtin_prefetch(weights + AHEAD + v * LANES);
            factors[v] = as_whole(load(weights + v * LANES));
        }
#pragma unroll  // or three vectors of totals stay in memory, at half the speed
        for (int i = 0; i < ROWS; i++)
            for (int v = 0; v < vectors; v++)
                totals[i][v] = add_products(totals[i][v], *(const pair *)(rows + i * apart.rows + c), factors[v]);
    }
#pragma unroll
    for (int i = 0; i < ROWS; i++)
        for (int v = 0; v < vectors; v++) {
            lanes total = __builtin_convertvector(totals[i][v], lanes);
            store(sums + i * apart.sums + v * LANES, total * units[i * apart.units] * load(weight_units + v * LANES));
        }
}

// As `multiply`. The units of a panel's weights follow the panel.
INLINE void multiply_fixed(const float *rows, const float *units, steps apart, const float *weights, int pairs,
                           int outputs, int first, float *sums) {
    const float *weight_units = weights + pairs * panel_for(outputs);
    if (panel_for(outputs) == WIDEST_PANEL)
        multiply_fixed_vectors(rows, units, apart, weights, weight_units, pairs, sums, 3);
    else if (LANES == 16 && outputs - first <= LANES)
        multiply_fixed_vectors(rows, units, apart, weights, weight_units, pairs, sums, 1);
    else
        multiply_fixed_vectors(rows, units, apart, weights, weight_units, pairs, sums, 2);
}
