// Multiply each pixel's channels by a matrix: a 1x1 convolution, or a linear layer of tokens.
#include "fixed_point.h"

#define RUN 48  // pixels that are projected at once around blocks: a multiple of ROWS and of 16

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

// Floats that `project_blocks` and `add_to_blocks` need for themselves.
ptrdiff_t blocks_scratch(int inputs, int outputs) { return RUN * (2 * inputs + outputs + 1); }

// Project the first `count` of RUN pixels, in floats or as fixed_point.h has it. scratch: RUN * (inputs / 2 + 1) floats.
static void project_run(const float *pixels, int count, int inputs, int outputs, const float *weights, const float *bias,
                        bool is_fixed, float *output, float *scratch) {
    if (!is_fixed) {
        project(pixels, count, inputs, outputs, weights, bias, 0, 0, output);
        return;
    }
    int pairs = inputs / 2, wide = panel_for(outputs);
    float sums[ROWS * WIDEST_PANEL], *units = scratch + RUN * pairs;
    quantize(pixels, RUN, inputs, scratch, units);
    for (int k = 0; k < outputs; k += wide)
        for (int start = 0; start < count; start += ROWS) {
            multiply_fixed(scratch + start * pairs, units + start, (steps){pairs, 1, WIDEST_PANEL},
                           weights + (ptrdiff_t)k * (pairs + 1), pairs, outputs, k, sums);
            for (int i = 0; i < ROWS && start + i < count; i++)
                for (int j = 0; j < wide && k + j < outputs; j += LANES)
                    store(output + (start + i) * outputs + k + j, load(sums + i * WIDEST_PANEL + j) + load(bias + k + j));
        }
}

// Where a half of block number `block` of a row of 2 x 2 blocks begins in an image.
INLINE ptrdiff_t half_of(ptrdiff_t row, int block, int half, int columns, int channels) {
    return ((2 * row + half) * columns + block) * 2 * channels;
}

// Project each block of 2 x 2 pixels to one pixel. columns: of blocks.
void project_blocks(const float *image, int columns, int channels, int outputs, const float *weights, const float *bias,
                    bool is_fixed, float *output, float *scratch, int first, int last) {
    for (ptrdiff_t row = first; row < last; row++)
        for (int start = 0; start < columns; start += RUN) {
            int count = columns - start < RUN ? columns - start : RUN;
            for (int i = 0; i < 2 * count; i++) {
                const float *from = image + half_of(row, start + i / 2, i % 2, columns, channels);
                for (int c = 0; c < 2 * channels; c += LANES) {
                    __builtin_prefetch(from + c + RUN * 2 * channels, 0, 2);
                    store(scratch + i * 2 * channels + c, load(from + c));
                }
            }
            project_run(scratch, count, 4 * channels, outputs, weights, bias, is_fixed, output + (row * columns + start) * outputs,
                        scratch + RUN * 4 * channels);
        }
}

// The other way: project each pixel to a block, and add that to `output`.
void add_to_blocks(const float *image, int columns, int inputs, int channels, const float *weights, const float *bias,
                   bool is_fixed, float *output, float *scratch, int first, int last) {
    for (ptrdiff_t row = first; row < last; row++)
        for (int start = 0; start < columns; start += RUN) {
            int count = columns - start < RUN ? columns - start : RUN;
            float *pixels = scratch + RUN * 4 * channels;  // a copy: a whole run is read, also at the image's end
            for (int c = 0; c < count * inputs; c += LANES) store(pixels + c, load(image + (row * columns + start) * inputs + c));
            project_run(pixels, count, inputs, 4 * channels, weights, bias, is_fixed, scratch, pixels + RUN * inputs);
            for (int i = 0; i < 2 * count; i++) {
                float *to = output + half_of(row, start + i / 2, i % 2, columns, channels);
                for (int c = 0; c < 2 * channels; c += LANES) {
                    __builtin_prefetch(to + c + RUN * 2 * channels, 0, 2);
                    store(to + c, load(to + c) + load(scratch + i * 2 * channels + c));
                }
            }
        }
}
