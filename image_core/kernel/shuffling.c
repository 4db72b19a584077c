// Turn the channels of each pixel into a block of `scale` x `scale` RGB pixels, and back.
#include "lanes.h"

INLINE void shuffle_by(int scale, const float *blocks, const float *image, int width, int channels, float *restrict output, int first, int last) {
    ptrdiff_t line = (ptrdiff_t)3 * scale * width;
    for (ptrdiff_t row = first; row < last; row++)
        for (int i = 0; i < scale; i++) {
            float *to = output + (row * scale + i) * line;
#pragma clang loop vectorize(disable)
            for (ptrdiff_t pixel = row * width; pixel < (row + 1) * width; pixel++) {
                const float *from = blocks + pixel * channels + 3 * scale * i;
                float red = image ? image[3 * pixel] : 0, green = image ? image[3 * pixel + 1] : 0, blue = image ? image[3 * pixel + 2] : 0;
#pragma clang loop vectorize(disable)
                for (int j = 0; j < scale; j++, from += 3, to += 3) to[0] = from[0] + red, to[1] = from[1] + green, to[2] = from[2] + blue;
            }
            for (float *value = to - line; value < to; value++) {
                float x = *value, above = x > -1 ? x : -1;
                *value = (above < 1 ? above : 1) + (x - x);
            }
        }
}

// blocks: [row][column][channels], of which the first are [scale][scale][3]. image: RGB that is added to each pixel of its
// block, or NULL. Results are clamped to [-1, 1]; infinity becomes NaN, and NaN stays.
void shuffle(const float *blocks, const float *image, int width, int channels, int scale, float *output,
             [[maybe_unused]] float *scratch, int first, int last) {
    if (scale == 2 && !image) shuffle_by(2, blocks, 0, width, channels, output, first, last);
    else if (scale == 4 && image) shuffle_by(4, blocks, image, width, channels, output, first, last);
    else shuffle_by(scale, blocks, image, width, channels, output, first, last);
}

INLINE void unshuffle_by(int scale, const float *image, ptrdiff_t rows, int width, int channels, float *restrict blocks) {
    int run = 3 * scale;
    for (ptrdiff_t row = 0; row < rows; row++)
#pragma clang loop vectorize(disable)  // it would gather and scatter
        for (int column = 0; column < width; column++, blocks += channels) {
            for (int c = scale * run; c < channels; c++) blocks[c] = 0;
            for (int i = 0; i < scale; i++)
                for (int c = 0; c < run; c++) blocks[i * run + c] = image[((row * scale + i) * width + column) * run + c];
        }
}

// Undo `shuffle`. rows, width: of the blocks, whose other channels become 0.
void unshuffle(const float *image, int rows, int width, int channels, int scale, float *blocks) {
    if (scale == 2 && channels == 16) unshuffle_by(2, image, rows, width, 16, blocks);
    else if (scale == 8 && channels == 192) unshuffle_by(8, image, rows, width, 192, blocks);
    else unshuffle_by(scale, image, rows, width, channels, blocks);
}
