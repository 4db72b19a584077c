// What image_core/networks/compact/step.py computes around its convolutions, in one pass before them and one after.
//
// A cell is 2 x 2 source pixels, 4 x 4 output pixels, or one sample of source chroma. rows, columns: of cells.
#include "cubic.h"

#define FEATURES 32
#define CHROMA_FEATURES 16  // more of a restoration network
#define FAINT_CONTRAST 0.5f
#define FLAT_SPREAD 13

// The planes of a frame, and those of its neighbours with the optical flow to them; a neighbour may be NULL.
// channels: of the network's input and output. With more than FEATURES, the neighbours bring their chroma.
typedef struct {
    const float *luma, *chroma, *previous, *to_previous, *previous_chroma, *following, *to_following, *following_chroma;
    int rows, columns, channels;
} frame;

typedef float eight __attribute__((ext_vector_type(8)));
typedef float sixteen __attribute__((ext_vector_type(16)));
typedef eight unaligned_eight __attribute__((aligned(4), may_alias));
typedef sixteen unaligned_sixteen __attribute__((aligned(4), may_alias));

#define SQUASHED(difference) (4 * (difference) / (16 + __builtin_elementwise_abs(difference)))

INLINE float total(four x) { return (x.x + x.y) + (x.z + x.w); }
INLINE four softsign(four x) { return x / (1 + __builtin_elementwise_abs(x)); }

// As `haar` of step.py.
INLINE void haar(four *x) {
    four top = x[0] + x[1], top_slope = x[0] - x[1], bottom = x[2] + x[3], bottom_slope = x[2] - x[3];
    x[0] = top + bottom, x[1] = top_slope + bottom_slope, x[2] = top - bottom, x[3] = top_slope - bottom_slope;
}

// Turn the output pixels of a cell into the bands of its four source pixels, band by band.
INLINE void to_bands(const sixteen *pixels, sixteen *bands) {
    sixteen x = *pixels / 4, halves;
    eight left = x.s028a46ce, right = x.s139b57df;
    halves.lo = left + right, halves.hi = left - right;
    eight top = halves.s012389ab, bottom = halves.s4567cdef;
    bands->lo = top + bottom, bands->hi = top - bottom;
}

// As in `drop_vanished` of step.py.
INLINE float measure_contrast(const sixteen *bands) {
    sixteen x = *bands;
    x.s0123 -= total(x.s0123) / 4;
    x = __builtin_elementwise_abs(x);
    eight halves = x.lo + x.hi;
    return total(halves.lo + halves.hi) / 16;
}

INLINE void from_bands(four *bands, four *rows) {
    haar(bands);
    for (int i = 0; i < 2; i++) {
        rows[i] = __builtin_shufflevector(bands[2 * i], bands[2 * i + 1], 0, 4, 1, 5);
        rows[i + 2] = __builtin_shufflevector(bands[2 * i], bands[2 * i + 1], 2, 6, 3, 7);
    }
}

// Round distances down, and keep the rest. One that leaves the image by far, or is no number, ends beside it.
INLINE whole split(lanes *distance, int size) {
    lanes most = size + 4, value = *distance > -most ? *distance : -most;
    value = value < most ? value : most;
    whole down = __builtin_convertvector(value, whole);
    down += __builtin_convertvector(down, lanes) > value;  // true is -1
    *distance = value - __builtin_convertvector(down, lanes);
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

// Where LANES cells of a row are in another frame: whole pixels, and the bicubic weights for the rest.
typedef struct { int32_t right[LANES], down[LANES]; float x[4][LANES], y[4][LANES]; } displacements;

// Locate the cells from `column` on. flow: (2, rows, columns). side: pixels along a cell, 1, 2 or 4.
INLINE void locate(const float *flow, int rows, int columns, int side, int row, int column, displacements *to) {
    flow += (ptrdiff_t)row * columns + column;
    lanes x = side * load_some(flow, columns - column), y = side * load_some(flow + (ptrdiff_t)rows * columns, columns - column);
    whole right = split(&x, side * columns), down = split(&y, side * rows);
    for (int i = 0; i < LANES; i++) to->right[i] = right[i], to->down[i] = down[i];
    for (int tap = 0; tap < 4; tap++) store(to->x[tap], cubic_of(tap, x)), store(to->y[tap], cubic_of(tap, y));
}

// Write a cell as the plane has it one flow vector away, in rows of four. Call it for the columns of a row in order.
INLINE void warp_cell(const float *plane, const float *flow, int rows, int columns, int side, int row, int column,
                      displacements *by, sixteen *cell) {
    int height = side * rows, width = side * columns, own = column % LANES;
    if (!own) locate(flow, rows, columns, side, row, column, by);
    int left = side * column + by->right[own] - 1, top = side * row + by->down[own] - 1;
    eight near[7];
    if (side == 1) near[4] = 0;  // two rows are computed, and one is used
    if (left >= 0 && left + 8 <= width && top >= 0 && top + side + 3 <= height)
        for (int i = 0; i < side + 3; i++) near[i] = *(const unaligned_eight *)(plane + (ptrdiff_t)(top + i) * width + left);
    else
        for (int i = 0; i < side + 3; i++)
            for (int j = 0; j < 8; j++) near[i][j] = plane[(ptrdiff_t)within(top + i, height) * width + within(left + j, width)];
    eight halves[2] = {};
    for (int i = 0; i < side; i += 2) {  // two rows at once
#define TWO(tap) (__builtin_shufflevector(near[i + tap], near[i + tap + 1], 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15) * by->y[tap][own])
        sixteen lines = (TWO(0) + TWO(1)) + (TWO(2) + TWO(3));
        halves[i / 2] = (lines.s012389ab * by->x[0][own] + lines.s12349abc * by->x[1][own]) +
                        (lines.s2345abcd * by->x[2][own] + lines.s3456bcde * by->x[3][own]);
    }
    cell->lo = halves[0], cell->hi = halves[1];
}

// Write the quarters of a vector, `apart` from each other.
INLINE void store_rows(float *to, ptrdiff_t apart, const sixteen *x) {
    store_four(to, x->lo.lo), store_four(to + apart, x->lo.hi), store_four(to + 2 * apart, x->hi.lo), store_four(to + 3 * apart, x->hi.hi);
}

// For training: write rows of cells of a warped plane.
void warp(const float *plane, const float *flow, int rows, int columns, int side, float *result, int first, int last) {
    displacements by;
    sixteen cell;
    for (int row = first; row < last; row++)
        for (int column = 0; column < columns; column++) {
            float *corner = result + ((ptrdiff_t)side * row * columns + column) * side;
            if (side == 4) {
                warp_cell(plane, flow, rows, columns, 4, row, column, &by, &cell);
                store_rows(corner, 4 * columns, &cell);
            } else {
                warp_cell(plane, flow, rows, columns, 2, row, column, &by, &cell);
                for (int i = 0; i < 4; i++) corner[i / 2 * 2 * columns + i % 2] = cell[i / 2 * 4 + i % 2];
            }
        }
}

// Write how much contrast each cell of a row may carry. highs, lows: room for a row of luma and two floats more.
static void write_tolerances(const frame *in, int row, float *restrict tolerances, float *restrict highs, float *restrict lows) {
#define HIGHER(a, b) ((a) > (b) ? (a) : (b))
#define LOWER(a, b) ((a) < (b) ? (a) : (b))
    ptrdiff_t width = 2 * in->columns;
    const float *lines[4];
    for (int i = 0; i < 4; i++) lines[i] = in->luma + within(2 * row - 1 + i, 2 * in->rows) * width;
    for (ptrdiff_t x = 0; x < width; x++) {
        highs[x + 1] = HIGHER(HIGHER(lines[0][x], lines[1][x]), HIGHER(lines[2][x], lines[3][x]));
        lows[x + 1] = LOWER(LOWER(lines[0][x], lines[1][x]), LOWER(lines[2][x], lines[3][x]));
    }
    highs[0] = highs[1], lows[0] = lows[1], highs[width + 1] = highs[width], lows[width + 1] = lows[width];
    for (ptrdiff_t column = 0; column < width / 2; column++, highs += 2, lows += 2) {
        float spread = HIGHER(HIGHER(highs[0], highs[1]), HIGHER(highs[2], highs[3])) - LOWER(LOWER(lows[0], lows[1]), LOWER(lows[2], lows[3]));
        tolerances[column] = FAINT_CONTRAST + spread * spread * (1.0f / (FLAT_SPREAD * FLAT_SPREAD));
    }
}

// Write the features of a row that depend on one cell alone, and in `summary` what the others are local means of: luma,
// U, V, and how much the previous output and the next frame differ. carried: gets the bands of the warped previous output
// less bicubic, after `drop_vanished` of step.py.
static void cell_features(const frame *in, int row, float *features, float *carried, float *summary, float *base) {
    int rows = in->rows, columns = in->columns;
    if (in->previous) bicubic(in->luma, 2 * rows, 2 * columns, base, 4 * row, 4 * row + 4, base + 16 * columns);
    float *tolerances = base + 16 * columns;
    if (in->previous) write_tolerances(in, row, tolerances, tolerances + columns, tolerances + 4 * columns);
    displacements to_previous, to_following;
    for (int column = 0; column < columns; column++, features += in->channels, summary += 8) {
        ptrdiff_t cell = (ptrdiff_t)row * columns + column;
        four own = cell_of(in->luma, row, column, columns), ahead = 0;
        sixteen mismatch = 0, warped, sampled, plain;
        if (in->previous) {
            warp_cell(in->previous, in->to_previous, rows, columns, 4, row, column, &to_previous, &warped);
            to_bands(&warped, &sampled);
            const float *corner = base + 4 * column;
            plain.s0123 = load_four(corner), plain.s4567 = load_four(corner + 4 * columns);
            plain.s89ab = load_four(corner + 8 * columns), plain.scdef = load_four(corner + 12 * columns);
            warped -= plain;
            to_bands(&warped, &mismatch);
            float share = 2 - measure_contrast(&mismatch) / tolerances[column];
            if (share < 1) mismatch *= share < 0 ? 0 : share;
            store_rows(carried + 4 * column, 4 * columns, &mismatch);
            mismatch.s0123 = sampled.s0123 - own;
            mismatch = SQUASHED(mismatch);
        }
        *(unaligned_sixteen *)(features + 9) = mismatch;
        if (in->following) {
            warp_cell(in->following, in->to_following, rows, columns, 2, row, column, &to_following, &warped);
            ahead = SQUASHED(warped.s0145 - own);
        }
        store_four(features, own);
        store_four(features + 25, ahead);
        store_four(summary, (four){total(own) / 4, in->chroma[cell], in->chroma[cell + (ptrdiff_t)rows * columns], 0});
        store_four(summary + 4, (four){total(__builtin_elementwise_abs(mismatch.s0123)) / 4, total(__builtin_elementwise_abs(ahead)) / 4, 0, 0});
    }
}

// Complete the features of a row with the means over 3 x 3 cells, from the summaries of three rows.
// products: gets the local contrast of luma times itself and that of U and V.
static void local_features(const float *above, const float *here, const float *below, int columns, int channels,
                           float *features, float *products) {
    for (int column = 0; column < columns; column++, features += channels) {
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

// As `bounded` of step.py, for a row of differences in `features`: write them to `carried`, and squash them in place.
static void bound_chroma(const frame *in, int row, float *features, float *carried, float *distances) {
    ptrdiff_t columns = in->columns;
    float sum = 0, count = 1;
    for (int column = 0; column < columns; column++) {
        const float *own = features + column * in->channels;
        float distance = (__builtin_fabsf(total(load_four(own))) + __builtin_fabsf(total(load_four(own + 4)))) / 4;
        distances[column] = distance, sum += distance, count += distance < 1 ? distance : 1;
    }
    float slope = 2 / (5 + 3 * sum / count);
    for (int column = 0; column < columns; column++, features += in->channels) {
        float share = 3 - slope * distances[column];
        for (int plane = 0; plane < 2; plane++) {
            four difference = load_four(features + 4 * plane) * (share < 0 ? 0 : share < 1 ? share : 1);
            float *corner = carried + 4 * (plane * in->rows + row) * columns + 2 * column;
            for (int k = 0; k < 4; k++) corner[k / 2 * 2 * columns + k % 2] = difference[k];
            store_four(features + 4 * plane, SQUASHED(2 * difference));
        }
    }
}

// Write a row of `chroma_features` of step.py. carried: gets the warped previous chroma less bicubic.
static void chroma_features(const frame *in, int row, float *features, float *carried, float *base) {
    int rows = in->rows, columns = in->columns;
    ptrdiff_t cells = (ptrdiff_t)rows * columns;
    displacements by_previous, by_following;
    sixteen warped;
    for (int column = 0; column < columns; column++) *(unaligned_sixteen *)(features + column * in->channels) = 0;
    for (int plane = 0; plane < 2; plane++) {
        const float *own = in->chroma + plane * cells;
        if (in->previous) bicubic(own, rows, columns, base, 2 * row, 2 * row + 2, base + 4 * columns);
        for (int column = 0; column < columns; column++) {
            float *to = features + column * in->channels;
            if (in->previous) {
                warp_cell(in->previous_chroma + 4 * plane * cells, in->to_previous, rows, columns, 2, row, column, &by_previous, &warped);
                store_four(to + 4 * plane, warped.s0145 - cell_of(base, 0, column, columns));
            }
            if (in->following) {
                warp_cell(in->following_chroma + plane * cells, in->to_following, rows, columns, 1, row, column, &by_following, &warped);
                to[8 + plane] = SQUASHED(2 * (warped.s0 - own[(ptrdiff_t)row * columns + column]));
            }
        }
    }
    if (in->previous) bound_chroma(in, row, features, carried, base);
}

// Write rows of the network's input, of `carried` and `carried_chroma`, which have the output's size, and of `products`,
// four for each cell. scratch: 112 floats for each column.
void write_features(const frame *in, float *features, float *carried, float *carried_chroma, float *products,
                    float *scratch, int first, int last) {
    ptrdiff_t columns = in->columns, channels = in->channels;
    float *summaries = scratch, *unused = scratch + 24 * columns, *base = scratch + 88 * columns;
#define SUMMARY(row) (summaries + ((row) + 3) % 3 * 8 * columns)
    for (int row = first - 1; row <= last; row++) {
        int is_own = row >= first && row < last;  // the rows beside them are needed for the means
        cell_features(in, within(row, in->rows), is_own ? features + row * columns * channels : unused,
                      is_own ? carried + row * columns * 16 : unused + columns * channels, SUMMARY(row), base);
        if (is_own && channels == FEATURES + CHROMA_FEATURES)
            chroma_features(in, row, features + row * columns * channels + FEATURES, carried_chroma, base);
        if (row <= first) continue;
        ptrdiff_t start = (row - 1) * columns;
        local_features(SUMMARY(row - 2), SUMMARY(row - 1), SUMMARY(row), columns, channels, features + start * channels, products + start * 4);
    }
}

INLINE four gates_of(const float *outputs, float temporal_bias) {
    four gates = 0.5f + 0.5f * softsign(load_four(outputs) - 1);
    gates += temporal_bias * gates * (1 - gates);
    return gates;
}

// Write rows of the result: bicubic, the network's detail, and what its gates keep of what `write_features` left in
// `luma` and `chroma`. scratch: 32 floats for each column.
void add_detail(const frame *in, const float *outputs, const float *products, float temporal_bias, float *luma,
                float *chroma, float *scratch, int first, int last) {
    int rows = in->rows, columns = in->columns;
    ptrdiff_t cells = (ptrdiff_t)rows * columns;
    float *base = scratch, *u_base = scratch + 16 * columns, *v_base = u_base + 4 * columns, *line = v_base + 4 * columns;
    for (int row = first; row < last; row++) {
        float *y = luma + (ptrdiff_t)16 * row * columns, *u = chroma + (ptrdiff_t)4 * row * columns, *v = u + 4 * cells;
        bicubic(in->luma, 2 * rows, 2 * columns, base, 4 * row, 4 * row + 4, line);
        bicubic(in->chroma, rows, columns, u_base, 2 * row, 2 * row + 2, line);
        bicubic(in->chroma + cells, rows, columns, v_base, 2 * row, 2 * row + 2, line);
        for (int column = 0; column < columns; column++) {
            const float *own = outputs + ((ptrdiff_t)row * columns + column) * in->channels;
            four gates = gates_of(own + 24, temporal_bias), bands[4], change[4];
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
            if (in->previous && in->channels > FEATURES) {
                gates = gates_of(own + FEATURES, temporal_bias);
                to_u += gates.x * (cell_of(u, 0, column, columns) - to_u), to_v += gates.y * (cell_of(v, 0, column, columns) - to_v);
            }
            for (int k = 0; k < 4; k++) {
                int place = (k / 2 * columns + column) * 2 + k % 2;
                u[place] = u_base[place] + to_u[k], v[place] = v_base[place] + to_v[k];
            }
        }
    }
}
