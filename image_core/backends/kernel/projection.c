// Multiply each pixel's channels by a matrix: a 1x1 convolution, or a linear layer of tokens.
#include "product.h"

// How many outputs the weights are laid out for at a time: see product.h.
int panel(int outputs) { return panel_for(outputs); }

// inputs, outputs: channels, multiples of 16. added: like output, or NULL; may be the output.
void project(const float *image, ptrdiff_t positions, int inputs, int outputs, const float *weights, const float *bias,
             int with_silu, const float *added, float *output) {
    float sums[ROWS * WIDEST_PANEL];
    int wide = panel_for(outputs);
    for (ptrdiff_t start = 0, count; start < positions; start += count) {
        count = positions - start < ROWS ? 1 : ROWS;  // what is left at the end goes one by one
        for (int k = 0; k < outputs; k += wide) {
            multiply(image + start * inputs, count == 1 ? 0 : inputs, weights + (ptrdiff_t)k * inputs, inputs, outputs, k, sums, wide);
            for (int i = 0; i < count; i++)
                for (int j = 0; j < wide && k + j < outputs; j += LANES) {
                    ptrdiff_t place = (start + i) * outputs + k + j;
                    lanes result = load(sums + i * wide + j) + load(bias + k + j);
                    if (added) result += load(added + place);
                    store(output + place, with_silu ? silu(result) : result);
                }
        }
    }
}

// Where a half of block number `block` of a row of 2 x 2 blocks begins in an image.
INLINE ptrdiff_t half_of(ptrdiff_t row, int block, int half, int columns, int channels) {
    return ((2 * row + half) * columns + block) * 2 * channels;
}

// Project each block of 2 x 2 pixels to one pixel. columns: of blocks. scratch: ROWS blocks.
void project_blocks(const float *image, int columns, int channels, int outputs, const float *weights, const float *bias,
                    float *output, float *scratch, int first, int last) {
    for (ptrdiff_t row = first; row < last; row++)
        for (int start = 0; start < columns; start += ROWS) {
            int count = columns - start < ROWS ? columns - start : ROWS;
            for (int i = 0; i < 2 * count; i++) {
                const float *from = image + half_of(row, start + i / 2, i % 2, columns, channels);
                for (int c = 0; c < 2 * channels; c += LANES) {
                    __builtin_prefetch(from + c + ROWS * 2 * channels, 0, 2);
                    store(scratch + i * 2 * channels + c, load(from + c));
                }
            }
            project(scratch, count, 4 * channels, outputs, weights, bias, 0, 0, output + (row * columns + start) * outputs);
        }
}

// The other way: project each pixel to a block, and add that to `output`.
void add_to_blocks(const float *image, int columns, int inputs, int channels, const float *weights, const float *bias,
                   float *output, float *scratch, int first, int last) {
    for (ptrdiff_t row = first; row < last; row++)
        for (int start = 0; start < columns; start += ROWS) {
            int count = columns - start < ROWS ? columns - start : ROWS;
            project(image + (row * columns + start) * inputs, count, inputs, 4 * channels, weights, bias, 0, 0, scratch);
            for (int i = 0; i < 2 * count; i++) {
                float *to = output + half_of(row, start + i / 2, i % 2, columns, channels);
                for (int c = 0; c < 2 * channels; c += LANES) {
                    __builtin_prefetch(to + c + ROWS * 2 * channels, 0, 2);
                    store(to + c, load(to + c) + load(scratch + i * 2 * channels + c));
                }
            }
        }
}
