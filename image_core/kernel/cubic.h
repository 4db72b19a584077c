// Interpolate between pixels.
#include "lanes.h"

// Weights of four pixels in a row for a place `way` after the second: Keys 1981, with the -0.75 that OpenCV has too.
static const four CUBE = {-0.75f, 1.25f, -1.25f, 0.75f}, SQUARE = {1.5f, -2.25f, 1.5f, -0.75f};
static const four SLOPE = {-0.75f, 0, 0.75f, 0}, START = {0, 1, 0, 0};

INLINE four cubic(float way) { return fused_four(fused_four(fused_four(CUBE, way, SQUARE), way, SLOPE), way, START); }

// One of the weights of `cubic`, for several places.
INLINE lanes cubic_of(int tap, lanes way) {
    return fused(fused(fused(CUBE[tap], way, SQUARE[tap]), way, SLOPE[tap]), way, START[tap]);
}
