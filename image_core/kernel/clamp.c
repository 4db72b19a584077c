#include "lanes.h"

// Keep values from -1 to 1; infinity becomes NaN, and NaN stays.
void clamp(float *values, ptrdiff_t count) {
    for (ptrdiff_t i = 0; i < count; i++) {
        float x = values[i], above = x > -1 ? x : -1;
        values[i] = (above < 1 ? above : 1) + (x - x);
    }
}
