// The last step of Compact and SPAN: the channels of each pixel become a block of `scale` x `scale` RGB pixels.
#include "lanes.h"

// blocks: [row][column][channels], of which the first are [scale][scale][3]. image: RGB that is added to each pixel of its
// block, or NULL. Results are clamped to [-1, 1]; infinity becomes NaN, and NaN stays.
void shuffle(const float *blocks, const float *image, int width, int channels, int scale, float *output,
             [[maybe_unused]] float *scratch, int first, int last) {
    ptrdiff_t line = (ptrdiff_t)3 * scale * width;
    for (ptrdiff_t row = first; row < last; row++)
        for (int i = 0; i < scale; i++) {
            float *to = output + (row * scale + i) * line;
            for (ptrdiff_t pixel = row * width; pixel < (row + 1) * width; pixel++) {
                const float *from = blocks + pixel * channels + 3 * scale * i;
                float red = image ? image[3 * pixel] : 0, green = image ? image[3 * pixel + 1] : 0, blue = image ? image[3 * pixel + 2] : 0;
#pragma clang loop vectorize(disable) unroll(disable)
                for (int j = 0; j < scale; j++, from += 3, to += 3) to[0] = from[0] + red, to[1] = from[1] + green, to[2] = from[2] + blue;
            }
            for (float *value = to - line; value < to; value++) {
                float x = *value, above = x > -1 ? x : -1;
                *value = (above < 1 ? above : 1) + (x - x);
            }
        }
}
