// Convolve an image with 3x3 weights: stride 1, zeros around it, float32, channels last, by Winograd's way.
//
// Tiles of 6x6 results are taken in groups small enough that all between input and output stays in the cache:
// `gather` turns each tile's 8x8 values into what is multiplied, `multiply` is 64 products of matrices (tiles x inputs
// by inputs x outputs), `finish` turns their sums into results. The products may be of 16-bit integers.
#include "fixed_point.h"
#include "winograd.h"

#define LINE 16     // floats that memory sends at once
#define APART LINE  // floats between tiles, or all would share few places of the cache

// Tiles of a group. Each group reads all weights anew, inputs x outputs, and fills the cache with its own inputs and
// outputs: this keeps the two in proportion.
static int group(int inputs, int outputs) {
    int tiles = inputs * outputs / (inputs + outputs) / 5;
    return (tiles + ROWS - 1) / ROWS * ROWS;
}

// The sums of a tile take the place of its values as these are used up, so that a group fills half as much of the cache.
// Floats by which the values begin later for that, and floats from one tile to the next.
static int lead(int inputs, int wide) { return wide + (wide > inputs ? (POSITIONS - 1) * (wide - inputs) : 0); }
static ptrdiff_t room(int inputs, int wide) { return lead(inputs, wide) + POSITIONS * inputs + APART; }

// Floats that `convolve` needs for itself.
ptrdiff_t scratch(int inputs, int outputs) {
    return group(inputs, outputs) * (room(inputs, padded(outputs)) + POSITIONS) + 2 * POSITIONS * inputs;
}

// Turn 8x8 values, whose rows lie `row` apart, into [position][inputs].
INLINE void gather(const float *values, ptrdiff_t row, int inputs, float *turned) {
    for (int c = 0; c < inputs; c += LANES) {
        lanes half[POSITIONS], line[VALUES];
        for (int j = 0; j < VALUES; j++) {
            for (int i = 0; i < VALUES; i++) line[i] = load(values + i * row + j * inputs + c);
            to_products(line, half + j, VALUES);
        }
        for (int i = 0; i < VALUES; i++) {
            to_products(half + i * VALUES, line, 1);
            for (int j = 0; j < VALUES; j++) store(turned + (i * VALUES + j) * inputs + c, line[j]);
        }
    }
}

// As `gather`, of a tile that reaches over the edge: copied first, with zeros around.
static void gather_edge(const float *image, int height, int width, int top, int left, int inputs, float *turned,
                        float *copy) {
    for (int i = 0; i < VALUES; i++)
        for (int j = 0; j < VALUES; j++) {
            int is_inside = top + i >= 0 && top + i < height && left + j >= 0 && left + j < width;
            const float *pixel = image + ((ptrdiff_t)(top + i) * width + left + j) * inputs;
            for (int c = 0; c < inputs; c += LANES)
                store(copy + (i * VALUES + j) * inputs + c, is_inside ? load(pixel + c) : 0);
        }
    gather(copy, VALUES * inputs, inputs, turned);
}

// Where a tile lies in a batch of images: the first pixel of its image, and its first result there.
typedef struct { ptrdiff_t origin; int top, left; } tile;

INLINE tile tile_at(ptrdiff_t number, int height, int width) {
    int across = (width + RESULTS - 1) / RESULTS, down = (height + RESULTS - 1) / RESULTS, row = (int)(number / across);
    return (tile){(ptrdiff_t)(row / down) * height * width, row % down * RESULTS, (int)(number % across) * RESULTS};
}

INLINE void gather_tile(const float *images, int height, int width, int inputs, tile at, float *turned, float *copy) {
    const float *image = images + at.origin * inputs;
    int top = at.top - 1, left = at.left - 1;
    if (top >= 0 && left >= 0 && top + VALUES <= height && left + VALUES <= width)
        gather(image + ((ptrdiff_t)top * width + left) * inputs, (ptrdiff_t)width * inputs, inputs, turned);
    else
        gather_edge(image, height, width, top, left, inputs, turned, copy);
}

// Have memory send a pixel, and its like in `count` tiles of a row, while the processor multiplies.
INLINE void ask_ahead(const float *image, int height, int width, int channels, int top, int left, int count) {
    if (top < 0 || top >= height) return;
    for (; count > 0 && left < width; count--, left += RESULTS) {
        const float *pixel = image + ((ptrdiff_t)top * width + left) * channels;
        for (int c = 0; c < channels; c += LINE) __builtin_prefetch(pixel + c, 0, 2);
    }
}

// What follows the bias. PRELU: its slopes come after the bias. GATE: (x + added) * (sigmoid(x) - 1/2), SPAN's attention.
enum { LINEAR, SILU, PRELU, GATE };

INLINE lanes gate(lanes x, lanes added) { return (x + added) * (1 / inverse_sigmoid(x) - 0.5f); }

// Turn sums, [position][padded outputs], into rows x columns results, add the bias, activate, and add `added`.
INLINE void finish(const float *sums, int outputs, const float *bias, int activation, const float *added, float *output,
                   ptrdiff_t row, int rows, int columns) {
    // only AVX-512's registers hold the sigmoid's constants beside those of `to_results`
    int later = (activation == SILU || activation == GATE) && LANES < 16, now = later ? LINEAR : activation;
    for (int k = 0; k < outputs; k += LANES) {
        lanes half[VALUES * RESULTS], line[VALUES], offset = load(bias + k);
        for (int j = 0; j < VALUES; j++) {
            for (int i = 0; i < VALUES; i++) line[i] = load(sums + (i * VALUES + j) * padded(outputs) + k);
            to_results(line, half + j, VALUES);
        }
        for (int i = 0; i < rows; i++) {
            to_results(half + i * VALUES, line, 1);
            for (int j = 0; j < RESULTS; j++) line[j] += offset;
            for (int j = 0; now == SILU && j < RESULTS; j++) line[j] = silu(line[j]);
            for (int j = 0; now == PRELU && j < RESULTS; j++) line[j] = line[j] < 0 ? line[j] * load(bias + outputs + k) : line[j];
            for (int j = 0; j < RESULTS; j++) {
                ptrdiff_t place = i * row + j * outputs + k;
                if (j >= columns) continue;
                if (added && !later) line[j] = now == GATE ? gate(line[j], load(added + place)) : line[j] + load(added + place);
                store(output + place, line[j]);
            }
        }
    }
    for (int i = 0; later && i < rows; i++)
#pragma unroll 4
        for (ptrdiff_t k = i * row; k < i * row + columns * outputs; k += LANES) {
            lanes x = load(output + k);
            store(output + k, activation == GATE ? gate(x, load(added + k)) : added ? silu(x) + load(added + k) : silu(x));
        }
}

// As `finish`, for a tile of an image. Whole tiles get code without branches.
INLINE void finish_tile(const float *sums, int height, int width, int outputs, const float *bias, int activation,
                        const float *added, float *output, int spacing, tile at) {
    int rows = height - at.top < RESULTS ? height - at.top : RESULTS;
    int columns = width - at.left < RESULTS ? width - at.left : RESULTS;
    ptrdiff_t row = (ptrdiff_t)spacing * width * outputs, place = (at.origin + at.left) * outputs + at.top * row;
    int is_usual = rows == RESULTS && columns == RESULTS && outputs <= 128;
#define WHOLE(activation, added) finish(sums, outputs, bias, activation, added, output + place, row, RESULTS, RESULTS)
    if (is_usual && activation == PRELU && !added) WHOLE(PRELU, 0);
    else if (is_usual && activation == SILU && !added) WHOLE(SILU, 0);
    else if (is_usual && activation == SILU) WHOLE(SILU, added + place);
    else if (is_usual && activation == GATE && added) WHOLE(GATE, added + place);
    else if (is_usual && activation == LINEAR && added) WHOLE(LINEAR, added + place);
    else finish(sums, outputs, bias, activation, added ? added + place : 0, output + place, row, rows, columns);
}

INLINE void in_groups(const float *image, int height, int width, int inputs, int outputs, const float *weights,
                      const float *bias, int activation, const float *added, float *output, int first, int last,
                      float *scratch, bool is_fixed, int spacing) {
    int across = (width + RESULTS - 1) / RESULTS, wide = padded(outputs), most = group(inputs, outputs);
    int words = is_fixed ? inputs / 2 : inputs;  // of a tile at one position
    ptrdiff_t apart = room(words, wide) + is_fixed * POSITIONS;
    float *sums = scratch, *tiles = sums + lead(words, wide), *units = tiles + POSITIONS * words;
    float *copy = sums + most * apart, *floats = copy + POSITIONS * inputs;
    ptrdiff_t end = (ptrdiff_t)last * across;
    for (ptrdiff_t start = (ptrdiff_t)first * across; start < end; start += most) {
        int count = end - start < most ? (int)(end - start) : most;
        for (int t = 0; t < count; t++) {
            gather_tile(image, height, width, inputs, tile_at(start + t, height, width), is_fixed ? floats : tiles + t * apart, copy);
            if (is_fixed) quantize(floats, POSITIONS, inputs, tiles + t * apart, units + t * apart);
        }
        int y = (int)(start / across) * RESULTS, x = (int)(start % across) * RESULTS;
        for (int position = 0; position < POSITIONS; position++) {
            // a little at each position: what the next group gathers and this one has not, and where this one ends
            int i = position / VALUES, j = position % VALUES;
            if (j < RESULTS) ask_ahead(image, height, width, inputs, y + i - 1, x + most * RESULTS + j + 1, most);
            if (j < RESULTS && i >= 2) ask_ahead(output, spacing * height, width, outputs, spacing * (y + i - 2), x + j, count);
            if (activation == GATE && j < RESULTS && i >= 2) ask_ahead(added, height, width, outputs, y + i - 2, x + j, count);
            for (int k = 0; k < wide; k += panel_for(outputs))
                for (int t = 0; t < count; t += ROWS) {
                    const float *rows = tiles + t * apart + position * words;
                    const float *panel = weights + ((ptrdiff_t)position * wide + k) * (words + is_fixed);
                    float *to = sums + t * apart + position * wide + k;
                    if (is_fixed) multiply_fixed(rows, units + t * apart + position, (steps){apart, apart, apart}, panel, words, outputs, k, to);
                    else multiply(rows, apart, panel, inputs, outputs, k, to, apart);
                }
        }
        for (int t = 0; t < count; t++)
            finish_tile(sums + t * apart, height, width, outputs, bias, activation, added, output, spacing, tile_at(start + t, height, width));
    }
}

// Compute the rows of tiles from `first` to before `last`. Past the end of an image they go on in the next of a batch.
//
// inputs, outputs: channels, multiples of 16. weights: at each position as product.h has them. added: like output, or NULL;
// without SiLU or GATE it may be the output.
void convolve(const float *image, int height, int width, int inputs, int outputs, const float *weights,
              const float *bias, int activation, const float *added, float *output, float *scratch, int first, int last) {
#define AS(in, out) in_groups(image, height, width, in, out, weights, bias, activation, added, output, first, last, scratch, false, 1)
    // for the layers of the shipped models the compiler works out all places beforehand
    if (inputs == 48 && outputs == 48) AS(48, 48);
    else if (inputs == 64 && outputs == 64) AS(64, 64);
    else if (inputs == 96 && outputs == 96) AS(96, 96);
    else if (inputs == 32 && outputs == 32) AS(32, 32);
    else if (inputs == 32 && outputs == 48) AS(32, 48);
    else if (inputs == 48 && outputs == 32) AS(48, 32);
    else if (inputs == 16 && outputs == 32) AS(16, 32);
    else if (inputs == 32 && outputs == 16) AS(32, 16);
    else AS(inputs, outputs);
}

// As `convolve` of one image without an activation, into every `spacing`th row of `output`: one row of a pixel shuffle.
void convolve_spaced(const float *image, int height, int width, int inputs, int outputs, const float *weights,
                     const float *bias, int spacing, float *output, float *scratch, int first, int last) {
#define SPACED(in, out) in_groups(image, height, width, in, out, weights, bias, LINEAR, 0, output, first, last, scratch, false, spacing)
    if (inputs == 16 && outputs == 128) SPACED(16, 128);
    else SPACED(inputs, outputs);
}

// As `convolve`, with weights as fixed_point.h has them.
void convolve_fixed(const float *image, int height, int width, int inputs, int outputs, const float *weights,
                    const float *bias, int activation, const float *added, float *output, float *scratch, int first, int last) {
#define FIXED(in, out) in_groups(image, height, width, in, out, weights, bias, activation, added, output, first, last, scratch, true, 1)
    if (inputs == 48 && outputs == 48) FIXED(48, 48);
    else if (inputs == 64 && outputs == 64) FIXED(64, 64);
    else if (inputs == 96 && outputs == 96) FIXED(96, 96);
    else if (inputs == 128 && outputs == 128) FIXED(128, 128);
    else if (inputs == 32 && outputs == 48) FIXED(32, 48);
    else if (inputs == 48 && outputs == 32) FIXED(48, 32);
    else if (inputs == 80 && outputs == 48) FIXED(80, 48);
    else if (inputs == 48 && outputs == 64) FIXED(48, 64);
    else if (inputs == 64 && outputs == 48) FIXED(64, 48);
    else if (inputs == 80 && outputs == 16) FIXED(80, 16);
    else FIXED(inputs, outputs);
}

// For training: transform `count` tiles of an input and of the gradient of its output, from tile `first` on, each to
// [tile][position][channels]. Their products, summed over tiles, are the gradient of the transformed weights.
void transform_pair(const float *images, const float *gradients, int height, int width, int inputs, int outputs, int first,
                    int count, float *values, float *sums, float *copy) {
    for (int t = 0; t < count; t++, values += POSITIONS * inputs + APART, sums += POSITIONS * outputs + APART) {
        tile at = tile_at(first + t, height, width);
        gather_tile(images, height, width, inputs, at, values, copy);
        const float *corner = gradients + (at.origin + (ptrdiff_t)at.top * width + at.left) * outputs;
        for (int k = 0; k < outputs; k += LANES) {
            lanes half[VALUES * RESULTS], line[VALUES];
            for (int j = 0; j < RESULTS; j++) {
                for (int i = 0; i < RESULTS; i++)
                    line[i] = at.top + i < height && at.left + j < width ? load(corner + (i * width + j) * outputs + k) : 0;
                from_results(line, half + j, RESULTS);
            }
            for (int i = 0; i < VALUES; i++) {
                from_results(half + i * RESULTS, line, 1);
                for (int j = 0; j < VALUES; j++) store(sums + (i * VALUES + j) * outputs + k, line[j]);
            }
        }
    }
}
