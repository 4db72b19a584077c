// Multiply rows of inputs by a matrix of weights.
//
// Weights are laid out in panels of two or three vectors of outputs: [outputs / panel][inputs][panel], filled up with zeros.
#pragma once
#include "lanes.h"

#ifndef ROWS
#define ROWS 6  // multiplied at once: with a panel each they fill the registers
#endif
#define WIDEST_PANEL (3 * LANES)
#define AHEAD 512  // floats: the weights of a layer are more than the near caches hold

// Only AVX-512 has the registers for three vectors.
INLINE int panel_for(int outputs) { return LANES == 16 && outputs % WIDEST_PANEL == 0 ? WIDEST_PANEL : 2 * LANES; }
INLINE int padded(int outputs) { return (outputs + panel_for(outputs) - 1) / panel_for(outputs) * panel_for(outputs); }

INLINE void multiply_vectors(const float *rows, ptrdiff_t apart, const float *weights, int inputs, float *sums,
                             ptrdiff_t sums_apart, int vectors) {
    lanes totals[ROWS][3] = {}, factors[3];
#pragma unroll 2
    for (int c = 0; c < inputs; c++, weights += (vectors == 3 ? 3 : 2) * LANES) {
        for (int v = 0; v < vectors; v++) {
            if (v * LANES % 16 == 0) __builtin_prefetch(weights + AHEAD + v * LANES);  // once for a cache line
            factors[v] = load(weights + v * LANES);
        }
        for (int i = 0; i < ROWS; i++)
            for (int v = 0; v < vectors; v++) totals[i][v] = fused(rows[i * apart + c], factors[v], totals[i][v]);
    }
    for (int i = 0; i < ROWS; i++)
        for (int v = 0; v < vectors; v++) store(sums + i * sums_apart + v * LANES, totals[i][v]);
}

// Multiply ROWS rows, which lie `apart`, by the panel that begins with output `first`. Only AVX-512's can be half empty.
INLINE void multiply(const float *rows, ptrdiff_t apart, const float *weights, int inputs, int outputs, int first,
                     float *sums, ptrdiff_t sums_apart) {
    if (panel_for(outputs) == WIDEST_PANEL)
        multiply_vectors(rows, apart, weights, inputs, sums, sums_apart, 3);
    else if (LANES == 16 && outputs - first <= LANES)
        multiply_vectors(rows, apart, weights, inputs, sums, sums_apart, 1);
    else
        multiply_vectors(rows, apart, weights, inputs, sums, sums_apart, 2);
}
