// What image_core/compact/step.py computes around its convolutions, in one pass before them and one after.
//
// A cell is 2 x 2 source pixels, 4 x 4 output pixels, or one sample of source chroma. rows, columns: of cells.
#include "cubic.h"

#define FEATURES 32

// The planes of a frame, and those of its neighbours with the optical flow to them; a neighbour may be NULL.
typedef struct {
    const float *luma, *chroma, *previous, *to_previous, *following, *to_following;
    int rows, columns;
} frame;

typedef float eight __attribute__((ext_vector_type(8)));
typedef eight unaligned_eight __attribute__((aligned(4), may_alias));

INLINE float total(four x) { return (x.x + x.y) + (x.z + x.w); }
INLINE four softsign(four x) { return x / (1 + __builtin_elementwise_abs(x)); }
INLINE four squashed(four difference) { return 4 * difference / (16 + __builtin_elementwise_abs(difference)); }

// As `haar` of step.py.
INLINE void haar(four *x) {
    four top = x[0] + x[1], top_slope = x[0] - x[1], bottom = x[2] + x[3], bottom_slope = x[2] - x[3];
    x[0] = top + bottom, x[1] = top_slope + bottom_slope, x[2] = top - bottom, x[3] = top_slope - bottom_slope;
}

// Turn the four rows of a cell into the bands of its four source pixels.
INLINE void to_bands(const four *rows, four *bands) {
    for (int i = 0; i < 2; i++) {
        bands[2 * i] = __builtin_shufflevector(rows[i], rows[i + 2], 0, 2, 4, 6) / 4;
        bands[2 * i + 1] = __builtin_shufflevector(rows[i], rows[i + 2], 1, 3, 5, 7) / 4;
    }
    haar(bands);
}

INLINE void from_bands(four *bands, four *rows) {
    haar(bands);
    for (int i = 0; i < 2; i++) {
        rows[i] = __builtin_shufflevector(bands[2 * i], bands[2 * i + 1], 0, 4, 1, 5);
        rows[i + 2] = __builtin_shufflevector(bands[2 * i], bands[2 * i + 1], 2, 6, 3, 7);
    }
}

// Round a distance down, and keep the rest. One that leaves the image by far, or is no number, ends beside it.
INLINE int split(float *distance, int size) {
    float most = size + 4, value = *distance > -most ? *distance : -most;
    value = value < most ? value : most;
    int down = (int)value - ((int)value > value);
    *distance = value - down;
    return down;
}

INLINE four cell_of(const float *plane, int row, int column, int columns) {
    const float *top = plane + ((ptrdiff_t)4 * row * columns + 2 * column), *bottom = top + 2 * columns;
    return (four){top[0], top[1], bottom[0], bottom[1]};
}

// Bicubic interpolation a quarter of the way from `near` to `far`.
INLINE float quarter(float before, float near, float far, float beyond) {
    return (-0.10546875f * before + 0.87890625f * near) + (0.26171875f * far - 0.03515625f * beyond);
}

// Write only the rows from `first` to before `last` of a plane at twice its size. line: room for width + 4 floats.
static void bicubic(const float *plane, int height, int width, float *restrict row, int first, int last, float *restrict line) {
    for (int y = first; y < last; y++, row += 2 * width) {
        const float *taps[4];
        for (int i = 0; i < 4; i++) taps[i] = plane + (ptrdiff_t)within(y / 2 + (y % 2 ? i - 1 : 1 - i), height) * width;
        for (int x = 0; x < width; x++) line[x + 2] = quarter(taps[0][x], taps[1][x], taps[2][x], taps[3][x]);
        line[0] = line[1] = line[2];
        line[width + 3] = line[width + 2] = line[width + 1];
        for (ptrdiff_t x = 0; x < width; x++) {
            row[2 * x] = quarter(line[x + 3], line[x + 2], line[x + 1], line[x]);
            row[2 * x + 1] = quarter(line[x + 1], line[x + 2], line[x + 3], line[x + 4]);
        }
    }
}

// Write a cell of `side` x `side` pixels, 2 or 4, as the plane has it one flow vector away. flow: (2, rows, columns).
INLINE void warp_cell(const float *plane, const float *flow, int rows, int columns, int side, int row, int column, four *cell) {
    int height = side * rows, width = side * columns;
    ptrdiff_t place = (ptrdiff_t)row * columns + column;
    float right = side * flow[place], down = side * flow[place + (ptrdiff_t)rows * columns];
    int left = side * column + split(&right, width) - 1, top = side * row + split(&down, height) - 1;
    eight near[7];
    if (left >= 0 && left + 8 <= width)
        for (int i = 0; i < side + 3; i++)
            near[i] = *(const unaligned_eight *)(plane + (ptrdiff_t)within(top + i, height) * width + left);
    else
        for (int i = 0; i < side + 3; i++)
            for (int j = 0; j < 8; j++) near[i][j] = plane[(ptrdiff_t)within(top + i, height) * width + within(left + j, width)];
    four x = cubic(right), y = cubic(down);
    for (int i = 0; i < side; i++) {
        eight line = (near[i] * y.x + near[i + 1] * y.y) + (near[i + 2] * y.z + near[i + 3] * y.w);
        cell[i] = (line.s0123 * x.x + line.s1234 * x.y) + (line.s2345 * x.z + line.s3456 * x.w);
    }
}

// For training: write rows of cells of a warped plane.
void warp(const float *plane, const float *flow, int rows, int columns, int side, float *result, int first, int last) {
    for (int row = first; row < last; row++)
        for (int column = 0; column < columns; column++) {
            four cell[4];
            float *corner = result + ((ptrdiff_t)side * row * columns + column) * side;
            if (side == 4) {
                warp_cell(plane, flow, rows, columns, 4, row, column, cell);
                for (int i = 0; i < 4; i++) store_four(corner + i * 4 * columns, cell[i]);
            } else {
                warp_cell(plane, flow, rows, columns, 2, row, column, cell);
                for (int i = 0; i < 4; i++) corner[i / 2 * 2 * columns + i % 2] = cell[i / 2][i % 2];
            }
        }
}

// Write the features of a row that depend on one cell alone, and in `summary` what the others are local means of: luma,
// U, V, and how much the previous output and the next frame differ. carried: gets the bands of the warped previous output
// less bicubic.
static void cell_features(const frame *in, int row, float *features, float *carried, float *summary, float *base) {
    int rows = in->rows, columns = in->columns;
    if (in->previous) bicubic(in->luma, 2 * rows, 2 * columns, base, 4 * row, 4 * row + 4, base + 16 * columns);
    for (int column = 0; column < columns; column++, features += FEATURES, summary += 8) {
        ptrdiff_t cell = (ptrdiff_t)row * columns + column;
        four own = cell_of(in->luma, row, column, columns), mismatch[4] = {}, ahead = 0, warped[4];
        if (in->previous) {
            four sampled[4], bands[4];
            warp_cell(in->previous, in->to_previous, rows, columns, 4, row, column, warped);
            to_bands(warped, sampled);
            for (int i = 0; i < 4; i++) warped[i] -= load_four(base + (i * columns + column) * 4);
            to_bands(warped, bands);
            for (int i = 0; i < 4; i++) {
                store_four(carried + (i * columns + column) * 4, bands[i]);
                mismatch[i] = squashed(i ? bands[i] : sampled[0] - own);
            }
        }
        for (int i = 0; i < 4; i++) store_four(features + 9 + 4 * i, mismatch[i]);
        if (in->following) {
            warp_cell(in->following, in->to_following, rows, columns, 2, row, column, warped);
            ahead = squashed(__builtin_shufflevector(warped[0], warped[1], 0, 1, 4, 5) - own);
        }
        store_four(features, own);
        store_four(features + 25, ahead);
        store_four(summary, (four){total(own) / 4, in->chroma[cell], in->chroma[cell + (ptrdiff_t)rows * columns], 0});
        store_four(summary + 4, (four){total(__builtin_elementwise_abs(mismatch[0])) / 4, total(__builtin_elementwise_abs(ahead)) / 4, 0, 0});
    }
}

// Complete the features of a row with the means over 3 x 3 cells, from the summaries of three rows.
// products: gets the local contrast of luma times itself and that of U and V.
static void local_features(const float *above, const float *here, const float *below, int columns, float *features,
                           float *products) {
    for (int column = 0; column < columns; column++, features += FEATURES) {
        four mean = 0, amounts = 0;
        for (int j = -1; j <= 1; j++) {
            int near = within(column + j, columns) * 8;
            mean += load_four(above + near) + load_four(here + near) + load_four(below + near);
            amounts += load_four(above + near + 4) + load_four(here + near + 4) + load_four(below + near + 4);
        }
        mean *= 1.0f / 9, amounts *= 1.0f / 9;
        const float *own = here + column * 8;
        store_four(features, (load_four(features) - mean.x) / 16);
        four contrast = load_four(own) - mean;
        store_four(products + 4 * column, contrast.x * contrast);
        for (int c = 0; c < 2; c++) features[4 + c] = contrast[1 + c] / 4;
        for (int c = 0; c < 3; c++) features[6 + c] = (mean[c] - 128) / 128;
        features[29] = own[4], features[30] = amounts.x, features[31] = amounts.y;
    }
}

// Write rows of the network's input, of `carried`, which has the output's size, and of `products`, four for each cell.
// scratch: 96 floats for each column.
void write_features(const frame *in, float *features, float *carried, float *products, float *scratch, int first, int last) {
    ptrdiff_t columns = in->columns;
    float *summaries = scratch, *unused = scratch + 24 * columns, *base = scratch + 72 * columns;
#define SUMMARY(row) (summaries + ((row) + 3) % 3 * 8 * columns)
    for (int row = first - 1; row <= last; row++) {
        int is_own = row >= first && row < last;  // the rows beside them are needed for the means
        cell_features(in, within(row, in->rows), is_own ? features + row * columns * FEATURES : unused,
                      is_own ? carried + row * columns * 16 : unused + columns * FEATURES, SUMMARY(row), base);
        if (row <= first) continue;
        ptrdiff_t start = (row - 1) * columns;
        local_features(SUMMARY(row - 2), SUMMARY(row - 1), SUMMARY(row), columns, features + start * FEATURES, products + start * 4);
    }
}

// Write rows of the result: bicubic, the network's detail, and what its gates keep of `carried`, which `luma` holds.
void add_detail(const frame *in, const float *outputs, const float *products, float temporal_bias, float *luma,
                float *chroma, float *scratch, int first, int last) {
    int rows = in->rows, columns = in->columns;
    ptrdiff_t cells = (ptrdiff_t)rows * columns;
    float *base = scratch, *line = scratch + 16 * columns;
    for (int row = first; row < last; row++) {
        float *y = luma + (ptrdiff_t)16 * row * columns, *u = chroma + (ptrdiff_t)4 * row * columns, *v = u + 4 * cells;
        bicubic(in->luma, 2 * rows, 2 * columns, base, 4 * row, 4 * row + 4, line);
        bicubic(in->chroma, rows, columns, u, 2 * row, 2 * row + 2, line);
        bicubic(in->chroma + cells, rows, columns, v, 2 * row, 2 * row + 2, line);
        for (int column = 0; column < columns; column++) {
            const float *own = outputs + ((ptrdiff_t)row * columns + column) * FEATURES;
            four gates = 0.5f + 0.5f * softsign(load_four(own + 24) - 1), bands[4], change[4];
            gates += temporal_bias * gates * (1 - gates);
            for (int i = 0; i < 4; i++) {
                bands[i] = 8 * load_four(own + 4 * i);
                if (in->previous) bands[i] += gates[i] * (load_four(y + (i * columns + column) * 4) - bands[i]);
            }
            from_bands(bands, change);
            for (int i = 0; i < 4; i++) {
                int place = (i * columns + column) * 4;
                store_four(y + place, load_four(base + place) + change[i]);
            }
            four means = 0;
            for (int i = -1; i <= 1; i++) {
                const float *near = products + (ptrdiff_t)within(row + i, rows) * columns * 4;
                for (int j = -1; j <= 1; j++) means += load_four(near + 4 * within(column + j, columns));
            }
            means *= 1.0f / 9;
            four slope = 2 * means / (2 * (means.x + 8) + __builtin_elementwise_abs(means)), guide = 8 * load_four(own + 28);
            four to_u = 4 * load_four(own + 16) + slope.y * guide, to_v = 4 * load_four(own + 20) + slope.z * guide;
            for (int k = 0; k < 4; k++) {
                int place = (k / 2 * columns + column) * 2 + k % 2;
                u[place] += to_u[k], v[place] += to_v[k];
            }
        }
    }
}
