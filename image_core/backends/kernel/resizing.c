// Resize the columns of an image of bytes as Pillow does: weights are whole numbers, so the bits are the same.
#include <stddef.h>
#include <stdint.h>

#define TAPS 4  // rows that one of an enlargement is made of
#define WEIGHT_BITS 22

// Write `rows` rows of `width` bytes. sources, weights: (rows, TAPS), which rows of the image each is made of, and how.
void stretch(const uint8_t *image, ptrdiff_t width, const int32_t *sources, const int32_t *weights,
             uint8_t *restrict result, int rows) {
    for (int row = 0; row < rows; row++, sources += TAPS, weights += TAPS, result += width)
        for (ptrdiff_t x = 0; x < width; x++) {
            int32_t sum = 1 << (WEIGHT_BITS - 1);
            for (int i = 0; i < TAPS; i++) sum += weights[i] * image[sources[i] * width + x];
            sum >>= WEIGHT_BITS;
            result[x] = sum < 0 ? 0 : sum > 255 ? 255 : sum;
        }
}
