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

// Multiply ROWS rows, which lie `apart`, by one panel.
static inline void multiply(const float *rows, ptrdiff_t apart, const float *weights, int inputs, float *sums,
                            ptrdiff_t sums_apart) {
    lanes left[ROWS] = {}, right[ROWS] = {};
#pragma unroll 2
    for (int c = 0; c < inputs; c++, weights += PANEL) {
        __builtin_prefetch(weights + AHEAD);
        if (LANES == 16 && both) __builtin_prefetch(weights + AHEAD + LANES);  // a line of the cache each
        lanes a = load(weights), b = load(weights + LANES);
        for (int i = 0; i < ROWS; i++) {
            lanes value = rows[i * apart + c];
            left[i] = fused(value, a, left[i]);
            right[i] = fused(value, b, right[i]);
        }
    }
    for (int i = 0; i < ROWS; i++) {
        store(sums + i * sums_apart, left[i]);
        store(sums + i * sums_apart + LANES, right[i]);
    }
}
