// Multiply rows of inputs by a matrix of weights.
//
// Weights are laid out in panels of two vectors of outputs: [outputs / PANEL][inputs][PANEL], filled up with zeros.
#include "lanes.h"

#ifndef ROWS
#define ROWS 6  // multiplied at once: with two vectors each they fill the registers
#endif
#define PANEL (2 * LANES)
#define AHEAD 512  // floats: the weights of a layer are more than the near caches hold

static inline int padded(int outputs) { return (outputs + PANEL - 1) / PANEL * PANEL; }

INLINE void multiply_vectors(const float *rows, ptrdiff_t apart, const float *weights, int inputs, float *sums,
                             ptrdiff_t sums_apart, int both) {
    lanes left[ROWS] = {}, right[ROWS] = {};
#pragma unroll 2
    for (int c = 0; c < inputs; c++, weights += PANEL) {
        __builtin_prefetch(weights + AHEAD);
        if (LANES == 16 && both) __builtin_prefetch(weights + AHEAD + LANES);  // a line of the cache each
        lanes a = load(weights), b = load(weights + LANES);
        for (int i = 0; i < ROWS; i++) {
            lanes value = rows[i * apart + c];
            left[i] = fused(value, a, left[i]);
            if (both) right[i] = fused(value, b, right[i]);
        }
    }
    for (int i = 0; i < ROWS; i++) {
        store(sums + i * sums_apart, left[i]);
        if (both) store(sums + i * sums_apart + LANES, right[i]);
    }
}

// Multiply ROWS rows, which lie `apart`, by one panel. outputs: how many remain; only the widest panel can be half empty.
static inline void multiply(const float *rows, ptrdiff_t apart, const float *weights, int inputs, int outputs, float *sums,
                            ptrdiff_t sums_apart) {
    if (LANES == 16 && outputs <= LANES)
        multiply_vectors(rows, apart, weights, inputs, sums, sums_apart, 0);
    else
        multiply_vectors(rows, apart, weights, inputs, sums, sums_apart, 1);
}
