// Go between bytes and floats in one pass, to the bits that torch and OpenCV make in several.
#include "lanes.h"

// The nearest whole number up to a limit, the even one of two. Adding 1.5 * 2^23 leaves no bits for a rest.
INLINE int nearest(float x, float least, float most) {
    x = x > least ? x : least;
    x = x < most ? x : most;
    return (int)(x + 12582912 - 12582912);
}

// Levels from 0 to 255 become values from -1 to 1.
void from_bytes(const uint8_t *levels, float *restrict values, ptrdiff_t count) {
    for (ptrdiff_t i = 0; i < count; i++) values[i] = levels[i] * (float)(2.0 / 255) - 1;
}

void to_bytes(const float *values, uint8_t *restrict levels, ptrdiff_t count) {
    for (ptrdiff_t i = 0; i < count; i++) levels[i] = nearest((values[i] + 1) * 127.5f, 0, 255);
}

// Keep values from -1 to 1; infinity becomes NaN, and NaN stays.
void clamp(float *values, ptrdiff_t count) {
    for (ptrdiff_t i = 0; i < count; i++) {
        float x = values[i], above = x > -1 ? x : -1;
        values[i] = (above < 1 ? above : 1) + (x - x);
    }
}

// Add a number of levels to all three channels of each pixel.
void brighten(const uint8_t *image, const float *change, uint8_t *restrict result, ptrdiff_t pixels) {
    for (ptrdiff_t i = 0; i < pixels; i++) {
        int16_t more = nearest(change[i], -255, 255);
        for (int c = 0; c < 3; c++) {
            int16_t level = image[3 * i + c] + more;
            result[3 * i + c] = level < 0 ? 0 : level > 255 ? 255 : level;
        }
    }
}
