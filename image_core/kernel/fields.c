// Compute what osediff_video/media/interlace/learned/features.py defines, with the same bits. A cell is four missing pixels of one row.
#include "lanes.h"

#define TAPS 16
#define LEAST_CONTRAST 3.0f
#define STILL_CHANGE 0.1f

// The seven planes of `Aligned`. rows, columns: of cells.
typedef struct { const float *planes; ptrdiff_t plane_step, row_step; int rows, columns; } field;

INLINE const float *own_line(field of, int row, int column) { return of.planes + 2 * within(row, of.rows) * of.row_step + 4 * column; }
INLINE four own(field of, int plane, int row, int column) { return load_four(own_line(of, row, column) + plane * of.plane_step); }
INLINE four missing(field of, int plane, int row, int column) {
    return load_four(own_line(of, row, column) + plane * of.plane_step + of.row_step);
}

INLINE void transpose(four *x) {
    four a = __builtin_shufflevector(x[0], x[1], 0, 4, 1, 5), b = __builtin_shufflevector(x[0], x[1], 2, 6, 3, 7);
    four c = __builtin_shufflevector(x[2], x[3], 0, 4, 1, 5), d = __builtin_shufflevector(x[2], x[3], 2, 6, 3, 7);
    x[0] = __builtin_shufflevector(a, c, 0, 1, 4, 5), x[1] = __builtin_shufflevector(a, c, 2, 3, 6, 7);
    x[2] = __builtin_shufflevector(b, d, 0, 1, 4, 5), x[3] = __builtin_shufflevector(b, d, 2, 3, 6, 7);
}

INLINE four add_pairs(four a, four b) { return __builtin_shufflevector(a, b, 0, 2, 4, 6) + __builtin_shufflevector(a, b, 1, 3, 5, 7); }
INLINE four sum_each(const four *x) { return add_pairs(add_pairs(x[0], x[1]), add_pairs(x[2], x[3])); }

INLINE four measure_cells(const four *x) {
    four sizes[4];
    for (int i = 0; i < 4; i++) sizes[i] = __builtin_elementwise_abs(x[i]);
    return sum_each(sizes) / 4;
}

INLINE four measure_changes(field of, int y, int x) {
    four line = own(of, 0, y, x);
    return measure_cells((four[]){missing(of, 1, y, x) - missing(of, 2, y, x), own(of, 1, y, x) - line, own(of, 2, y, x) - line, (four)0});
}

INLINE float smooth_cell(field of, const float *cells, int y, int x) {
    float sum = 0;
    for (int i = x - 1; i <= x + 1; i++) {
        const float *column = cells + within(i, of.columns);
        sum += column[within(y - 1, of.rows) * of.columns] + column[y * of.columns] + column[within(y + 1, of.rows) * of.columns];
    }
    return sum / 9;
}

INLINE four rate_trust(four mismatch, float contrast) {
    four root = contrast / (contrast + mismatch);
    return root * root;
}

// Adding 1.5 * 2^23 rounds to a whole number.
INLINE four fold_phase(four shift) { return 2 * __builtin_elementwise_abs(shift / 2 - (shift / 2 + 12582912 - 12582912)); }

INLINE void describe_cell(field of, int y, int x, float contrast, four shifts, float *restrict inputs, float *restrict result) {
    four base = missing(of, 0, y, x), above = own(of, 0, y, x), below = own(of, 0, y + 1, x), middle = (above + below) / 2;
    four taps[TAPS], upper[4], lower[4], left = middle.xxyz, right = middle.yzww;
    if (x > 0) left.x = (own_line(of, y, x)[-1] + own_line(of, y + 1, x)[-1]) / 2;
    if (x + 1 < of.columns) right.w = (own_line(of, y, x)[4] + own_line(of, y + 1, x)[4]) / 2;
    for (int i = 0; i < 4; i++) upper[i] = own(of, 3 + i, y, x) - above, lower[i] = own(of, 3 + i, y + 1, x) - below;
    four unmoved = rate_trust(measure_changes(of, y, x), contrast);
    four trust = rate_trust((measure_cells(upper) + measure_cells(lower)) / 2, contrast);
#pragma unroll
    for (int i = 0; i < 4; i++) {
        four mean = (upper[i] + lower[i]) / 2;
        taps[2 + i] = (missing(of, 3 + i, y, x) - base - mean) * trust[i], taps[6 + i] = mean * trust[i];
        if (i < 2) taps[i] = (missing(of, 1 + i, y, x) - base) * unmoved.x, taps[10 + i] = (lower[i] - mean) * trust[i];
    }
    taps[12] = middle - base, taps[13] = (below - above) / 2;
    taps[14] = (own(of, 0, y - 1, x) + own(of, 0, y + 2, x)) / 2 - middle, taps[15] = (right - left) / 2;
#pragma unroll
    for (int i = 0; i < TAPS; i++) {
        if (i % 4 == 0) transpose(taps + i);
        int at = i % 4 * TAPS + i / 4 * 4;
        store_four(inputs + at, taps[i] / (__builtin_elementwise_abs(taps[i]) + contrast / 2));
        if (i >= TAPS - 4) taps[i].w = contrast;
        store_four(result + at, taps[i]);
    }
    four cells[4] = {unmoved, trust.yzww, fold_phase(shifts), fold_phase(shifts + 0.5f)};
    cells[0].w = trust.x, cells[1].w = contrast / (contrast + 12);
    for (int i = 0; i < 4; i++) store_four(inputs + 4 * (TAPS + i), cells[i] - 0.5f);
}

// Write the arrays of `Features`. shifts: (rows / 2, columns, 4). scratch: two floats for each cell.
void describe_field(const float *planes, int plane_step, int row_step, int rows, int columns, const float *shifts,
                    float *inputs, float *taps, float *activity, float *scratch) {
    field of = {planes, plane_step, row_step, rows, columns};
    float *contrasts = scratch, *changes = scratch + rows * columns;
    for (int y = 0; y < rows; y++)
        for (int x = 0; x < columns; x++) {
            four base = missing(of, 0, y, x), change = measure_changes(of, y, x);
            four steps = measure_cells((four[]){own(of, 0, y, x) - base, own(of, 0, y + 1, x) - base, (four)0, (four)0});
            contrasts[y * columns + x] = steps.x + steps.y, changes[y * columns + x] = change.x + change.y + change.z;
        }
    for (int y = 0; y < rows; y++)
        for (int x = 0; x < columns; x++, inputs += 4 * (TAPS + 4), taps += 4 * TAPS) {
            float contrast = smooth_cell(of, contrasts, y, x) + LEAST_CONTRAST, change = smooth_cell(of, changes, y, x);
            describe_cell(of, y, x, contrast, load_four(shifts + 4 * (y / 2 * columns + x)), inputs, taps);
            *activity++ = change / (change + STILL_CHANGE);
        }
}

// Write the weighted sum of each pixel's taps, for so many cells.
void weigh_taps(const float *taps, const float *weights, int cells, float *sums) {
    for (; cells--; sums += 4) {
        four pixels[4], products[4];
        for (int i = 0; i < 4; i++) {
            for (int j = 0; j < 4; j++, taps += 4, weights += 4) products[j] = load_four(taps) * load_four(weights);
            pixels[i] = sum_each(products);
        }
        store_four(sums, sum_each(pixels));
    }
}
