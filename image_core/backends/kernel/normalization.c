// Normalize an image by groups of channels: sums over all of it, then a factor and an offset for each channel.
// Images are float32, channels last; channels are a multiple of 16.
#include "lanes.h"

#define STRETCH 128  // positions that are summed in float32 before double

// Add up each channel, and its squares.
static void add_up(const float *image, ptrdiff_t positions, int channels, double *sums, double *squares) {
    for (int c = 0; c < channels; c++) sums[c] = squares[c] = 0;
    for (ptrdiff_t start = 0; start < positions; start += STRETCH) {
        ptrdiff_t end = start + STRETCH < positions ? start + STRETCH : positions;
        for (int c = 0; c < channels; c += LANES) {
            lanes sum = 0, square = 0;
            for (ptrdiff_t i = start; i < end; i++) {
                lanes value = load(image + i * channels + c);
                sum += value;
                square = fused(value, value, square);
            }
            for (int i = 0; i < LANES; i++) sums[c + i] += sum[i], squares[c + i] += square[i];
        }
    }
}

// Write the SiLU of the normalized image. weights, bias: of each channel. scratch: three doubles for each.
void normalize(const float *image, ptrdiff_t positions, int channels, int groups, double eps, const float *weights,
               const float *bias, float *output, double *scratch) {
    double *sums = scratch, *squares = sums + channels;
    float *factors = (float *)(squares + channels), *offsets = factors + channels;
    add_up(image, positions, channels, sums, squares);
    for (int first = 0, size = channels / groups; first < channels; first += size) {
        double mean = 0, square = 0;
        for (int c = first; c < first + size; c++) mean += sums[c], square += squares[c];
        mean /= positions * size, square /= positions * size;
        double deviation = __builtin_elementwise_sqrt(square - mean * mean + eps);
        for (int c = first; c < first + size; c++) {
            double factor = weights[c] / deviation;
            factors[c] = factor, offsets[c] = bias[c] - mean * factor;
        }
    }
    for (ptrdiff_t i = 0; i < positions; i++, image += channels, output += channels)
        for (int c = 0; c < channels; c += LANES)
            store(output + c, silu(fused(load(image + c), load(factors + c), load(offsets + c))));
}
