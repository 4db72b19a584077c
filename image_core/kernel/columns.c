// Measure and change each column of a plane of floats, in one pass over memory each. See columns.py.
#include "lanes.h"

// For each block of rows, add the differences from `centres` and their squares to `sums`: [blocks][2][width].
void sum_columns(const float *plane, int height, int width, int block, const float *centres, float *sums, float *, int first, int last) {
    for (ptrdiff_t row = first * block; row < last * block && row < height; row++) {
        const float *restrict samples = plane + row * width;
        float *restrict plain = sums + row / block * 2 * width, *restrict squares = plain + width;
        for (ptrdiff_t x = 0; x < width; x++) {
            float difference = samples[x] - centres[x];
            plain[x] += difference;
            squares[x] += difference * difference;
        }
    }
}

void scale_columns(float *restrict plane, int width, const float *gains, const float *offsets, float *, int first, int last) {
    for (ptrdiff_t row = first; row < last; row++)
        for (ptrdiff_t x = 0; x < width; x++) plane[row * width + x] = plane[row * width + x] * gains[x] + offsets[x];
}
