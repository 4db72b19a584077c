// Multiply each pixel's channels by a matrix: a 1x1 convolution, or a linear layer of tokens.
#include "product.h"

// How many outputs the weights are laid out for at a time: see product.h.
int panel(void) { return PANEL; }

// inputs, outputs: channels, multiples of 16. added: like output, or NULL; may be the output.
void project(const float *image, ptrdiff_t positions, int inputs, int outputs, const float *weights, const float *bias,
             int with_silu, const float *added, float *output) {
    float sums[ROWS * PANEL];
    for (ptrdiff_t start = 0, count; start < positions; start += count) {
        count = positions - start < ROWS ? 1 : ROWS;  // what is left at the end goes one by one
        for (int k = 0; k < outputs; k += PANEL) {
            multiply(image + start * inputs, count == 1 ? 0 : inputs, weights + (ptrdiff_t)k * inputs, inputs, outputs - k, sums, PANEL);
            for (int i = 0; i < count; i++)
                for (int j = 0; j < PANEL && k + j < outputs; j += LANES) {
                    ptrdiff_t place = (start + i) * outputs + k + j;
                    lanes result = load(sums + i * PANEL + j) + load(bias + k + j);
                    if (added) result += load(added + place);
                    store(output + place, with_silu ? silu(result) : result);
                }
        }
    }
}
