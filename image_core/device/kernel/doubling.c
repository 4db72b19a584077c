// What image_core/compact/step.py computes around its convolutions, in one pass before them and one after.
//
// A cell is 2 x 2 source pixels, 4 x 4 output pixels, or one sample of source chroma. rows, columns: of cells.
#include "lanes.h"

#define FEATURES 32

INLINE int within(int number, int count) { return number < 0 ? 0 : number < count ? number : count - 1; }
INLINE float total(four x) { return (x.x + x.y) + (x.z + x.w); }
INLINE four softsign(four x) { return x / (1 + __builtin_elementwise_abs(x)); }
INLINE four squashed(four difference) { return 4 * softsign(difference / 16); }

INLINE four cell_of(const float *plane, int row, int column, int columns) {
    const float *top = plane + ((ptrdiff_t)4 * row * columns + 2 * column), *bottom = top + 2 * columns;
    return (four){top[0], top[1], bottom[0], bottom[1]};
}

// Bicubic interpolation a quarter of the way from `near` to `far`.
INLINE float quarter(float before, float near, float far, float beyond) {
    return (-0.10546875f * before + 0.87890625f * near) + (0.26171875f * far - 0.03515625f * beyond);
}

// Write the output rows from `first` to before `last` of a plane at twice its size. line: room for width + 4 floats.
void bicubic(const float *plane, int height, int width, float *restrict result, int first, int last, float *restrict line) {
    for (int y = first; y < last; y++) {
        const float *taps[4];
        for (int i = 0; i < 4; i++) taps[i] = plane + (ptrdiff_t)within(y / 2 + (y % 2 ? i - 1 : 1 - i), height) * width;
        for (int x = 0; x < width; x++) line[x + 2] = quarter(taps[0][x], taps[1][x], taps[2][x], taps[3][x]);
        line[0] = line[1] = line[2];
        line[width + 3] = line[width + 2] = line[width + 1];
        float *row = result + (ptrdiff_t)y * 2 * width;
        for (ptrdiff_t x = 0; x < width; x++) {
            row[2 * x] = quarter(line[x + 3], line[x + 2], line[x + 1], line[x]);
            row[2 * x + 1] = quarter(line[x + 1], line[x + 2], line[x + 3], line[x + 4]);
        }
    }
}

// Write the features that depend on one cell alone, and in `summary` what the others are local means of:
// luma, U, V, and how much the previous output and the next frame differ. previous, following: may be NULL.
void cell_features(const float *luma, const float *chroma, const float *base, const float *previous, const float *following,
                   int rows, int columns, float *features, float *summary, int first, int last) {
    for (int row = first; row < last; row++)
        for (int column = 0; column < columns; column++) {
            ptrdiff_t cell = (ptrdiff_t)row * columns + column;
            float *own = features + cell * FEATURES, *means = summary + cell * 8;
            four cells = cell_of(luma, row, column, columns), amount = 0;
            for (int i = 0; i < 4; i++) {
                ptrdiff_t place = (((ptrdiff_t)4 * row + i) * columns + column) * 4;
                four carried = previous ? squashed(load_four(previous + place) - load_four(base + place)) : 0;
                store_four(own + 9 + 4 * i, carried);
                amount += __builtin_elementwise_abs(carried);
            }
            four ahead = following ? squashed(cell_of(following, row, column, columns) - cells) : 0;
            store_four(own, cells);
            store_four(own + 25, ahead);
            store_four(means, (four){total(cells) / 4, chroma[cell], chroma[cell + (ptrdiff_t)rows * columns], 0});
            store_four(means + 4, (four){total(amount) / 16, total(__builtin_elementwise_abs(ahead)) / 4, 0, 0});
        }
}

// Complete the features with the means over 3 x 3 cells.
void local_features(const float *summary, int rows, int columns, float *features, int first, int last) {
    for (int row = first; row < last; row++)
        for (int column = 0; column < columns; column++) {
            four mean = 0, amounts = 0;
            for (int i = -1; i <= 1; i++)
                for (int j = -1; j <= 1; j++) {
                    const float *near = summary + ((ptrdiff_t)within(row + i, rows) * columns + within(column + j, columns)) * 8;
                    mean += load_four(near), amounts += load_four(near + 4);
                }
            mean /= 9, amounts /= 9;
            ptrdiff_t cell = (ptrdiff_t)row * columns + column;
            float *own = features + cell * FEATURES;
            const float *here = summary + cell * 8;
            store_four(own, (load_four(own) - mean.x) / 16);
            for (int c = 0; c < 2; c++) own[4 + c] = (here[1 + c] - mean[1 + c]) / 4;
            for (int c = 0; c < 3; c++) own[6 + c] = (mean[c] - 128) / 128;
            own[29] = here[4], own[30] = amounts.x, own[31] = amounts.y;
        }
}

// Add the network's detail, and what its gates keep of the previous output, to the bicubic luma and chroma.
void add_detail(const float *outputs, const float *previous, float steadier, int rows, int columns, float *luma,
                float *chroma, int first, int last) {
    for (int row = first; row < last; row++)
        for (int column = 0; column < columns; column++) {
            const float *own = outputs + ((ptrdiff_t)row * columns + column) * FEATURES;
            four gates = 0.5f + 0.5f * softsign(load_four(own + 24) - 1);
            for (int i = 0; i < 4; i++) {
                ptrdiff_t place = (((ptrdiff_t)4 * row + i) * columns + column) * 4;
                four base = load_four(luma + place), carried = previous ? load_four(previous + place) - base : 0;
                four gate = i < 2 ? gates.xxyy : gates.zzww, change = 8 * load_four(own + 4 * i) + carried * gate;
                store_four(luma + place, base + (previous ? change + steadier * gate * (carried - change) : change));
            }
            for (int k = 0; k < 8; k++)
                chroma[((((ptrdiff_t)(k / 4) * rows + row) * 2 + k / 2 % 2) * columns + column) * 2 + k % 2] += 4 * own[16 + k];
        }
}
