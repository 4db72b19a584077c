// Estimate optical flow by dense inverse search (Kroeger et al. 2016, https://arxiv.org/abs/1603.03590).
//
// From coarse to fine, overlapping patches take the best of their own and their neighbours' vectors and refine it by
// Gauss-Newton steps. A row of a patch is one vector of eight on every processor, so that all sum in the same order.
#include "lanes.h"

#define PATCH 8
#define STRIDE 6
#define STEPS 3    // at most, in each of two passes
#define BORDER 16  // repeated pixels around a level: a patch may leave the image
#define LEVELS 12

typedef float eight __attribute__((ext_vector_type(8), aligned(4), may_alias));
typedef struct { float x, y; } vector;

// Both images at one size. Their rows lie `pitch` apart.
typedef struct { float *current, *previous; int height, width, pitch; } level;

// The pixels of a patch, their gradients less the mean, and the inverse of these gradients' 2 x 2 matrix of products.
typedef struct { eight pixels[PATCH], across[PATCH], down[PATCH]; float xx, xy, yy; int top, left; } patch;

INLINE eight row_at(const float *from) { return *(const eight *)from; }
INLINE float clamped(float x, float low, float high) { return x > low ? (x < high ? x : high) : low; }

// Sum the lanes of four vectors.
INLINE four sums(eight a, eight b, eight c, eight d) {
    eight first = __builtin_shufflevector(a, b, 0, 2, 8, 10, 4, 6, 12, 14) + __builtin_shufflevector(a, b, 1, 3, 9, 11, 5, 7, 13, 15);
    eight second = __builtin_shufflevector(c, d, 0, 2, 8, 10, 4, 6, 12, 14) + __builtin_shufflevector(c, d, 1, 3, 9, 11, 5, 7, 13, 15);
    eight both = __builtin_shufflevector(first, second, 0, 2, 8, 10, 4, 6, 12, 14) + __builtin_shufflevector(first, second, 1, 3, 9, 11, 5, 7, 13, 15);
    return both.lo + both.hi;
}

static void repeat_edges(float *image, const level *of) {
    for (int y = 0; y < of->height; y++) {
        float *row = image + (ptrdiff_t)y * of->pitch;
        for (int x = 1; x <= BORDER; x++) row[-x] = row[0], row[of->width - 1 + x] = row[of->width - 1];
    }
    float *top = image - BORDER, *bottom = top + (ptrdiff_t)(of->height - 1) * of->pitch;
    for (ptrdiff_t y = 1; y <= BORDER; y++)
        for (int x = 0; x < of->pitch; x++) top[x - y * of->pitch] = top[x], bottom[x + y * of->pitch] = bottom[x];
}

static void halve(const float *restrict from, ptrdiff_t pitch, float *restrict to, const level *of) {
    for (int y = 0; y < of->height; y++, from += 2 * pitch, to += of->pitch)
        for (ptrdiff_t x = 0; x < of->width; x++)
            to[x] = ((from[2 * x] + from[2 * x + pitch]) + (from[2 * x + 1] + from[2 * x + 1 + pitch])) / 4;
}

INLINE void read_patch(const level *in, int top, int left, patch *to) {
    const float *from = in->current + (ptrdiff_t)top * in->pitch + left;
    eight x = 0, y = 0, xx = 0, xy = 0, yy = 0;
    for (int i = 0; i < PATCH; i++, from += in->pitch) {
        to->pixels[i] = row_at(from);
        x += to->across[i] = (row_at(from + 1) - row_at(from - 1)) / 2;
        y += to->down[i] = (row_at(from + in->pitch) - row_at(from - in->pitch)) / 2;
    }
    four mean = sums(x, y, 0, 0) / (PATCH * PATCH);
    for (int i = 0; i < PATCH; i++) {
        x = to->across[i] -= mean.x, y = to->down[i] -= mean.y;
        xx = FUSED(x, x, xx), xy = FUSED(x, y, xy), yy = FUSED(y, y, yy);
    }
    four matrix = sums(xx, yy, xy, 0) + (four){4, 4, 0, 0};  // a flat patch keeps its vector
    matrix /= matrix.x * matrix.y - matrix.z * matrix.z;
    to->xx = matrix.y, to->yy = matrix.x, to->xy = -matrix.z, to->top = top, to->left = left;
}

// Write by how much the previous image, sampled bilinearly one vector away, differs from a patch.
INLINE void differences(const level *in, const patch *of, vector by, eight *rows) {
    float x = clamped(of->left + by.x + BORDER, 0, in->width + 2 * BORDER - PATCH - 1);
    float y = clamped(of->top + by.y + BORDER, 0, in->height + 2 * BORDER - PATCH - 1);
    const float *from = in->previous + (ptrdiff_t)((int)y - BORDER) * in->pitch + (int)x - BORDER;
    eight right = x - (int)x, down = y - (int)y, above = FUSED(row_at(from + 1) - row_at(from), right, row_at(from));
    for (int i = 0; i < PATCH; i++) {
        from += in->pitch;
        eight below = FUSED(row_at(from + 1) - row_at(from), right, row_at(from));
        rows[i] = FUSED(below - above, down, above) - of->pixels[i];
        above = below;
    }
}

// A vector, its squared error apart from a change of brightness, and the Gauss-Newton step from it.
typedef struct { vector at, step; float error; } match;

INLINE match compare(const level *in, const patch *of, vector by) {
    eight rows[PATCH], plain = 0, squares = 0, x = 0, y = 0;
    differences(in, of, by, rows);
    for (int i = 0; i < PATCH; i++) {
        plain += rows[i], squares = FUSED(rows[i], rows[i], squares);
        x = FUSED(rows[i], of->across[i], x), y = FUSED(rows[i], of->down[i], y);
    }
    four all = sums(x, y, squares, plain);
    vector step = {of->xx * all.x + of->xy * all.y, of->xy * all.x + of->yy * all.y};
    return (match){by, step, all.z - all.w * all.w / (PATCH * PATCH)};
}

INLINE float squared(float x, float y) { return x * x + y * y; }

INLINE vector search(const level *in, const patch *of, vector own, const vector *others) {
    match best = compare(in, of, own);
    for (int i = 0; i < 2; i++) {
        if (squared(others[i].x - best.at.x, others[i].y - best.at.y) < 0.04f) continue;
        match other = compare(in, of, others[i]);
        if (other.error < best.error) best = other;
    }
    for (int i = 0; i < STEPS; i++) {
        vector next = {best.at.x - best.step.x, best.at.y - best.step.y};
        float length = squared(best.step.x, best.step.y);
        if (length < 0.0025f) return next;
        match other = compare(in, of, next);
        if (length > PATCH * PATCH || other.error >= best.error) break;
        best = other;
    }
    return best.at;
}

INLINE int patches(int side) { return (side - PATCH + STRIDE - 1) / STRIDE + 1; }
INLINE int start_of(int number, int side) { return number * STRIDE + PATCH < side ? number * STRIDE : side - PATCH; }

INLINE four lower(four a, four b) { return a < b ? a : b; }
INLINE four higher(four a, four b) { return a < b ? b : a; }
INLINE four middle(four a, four b, four c) { return higher(lower(a, b), lower(higher(a, b), c)); }

// Return the median of the 3 x 3 vectors around one. Alone, a patch follows the noise, which then is not averaged away.
INLINE vector median_at(const vector *vectors, int row, int column, int rows, int columns) {
    four low[3], mid[3], high[3];
    for (int i = 0; i < 3; i++) {
        const vector *line = vectors + (int)clamped(row + i - 1, 0, rows - 1) * columns + column;
        vector left = line[-(column > 0)], right = line[column + 1 < columns];
        four a = {left.x, left.y}, b = {line->x, line->y}, c = {right.x, right.y};
        low[i] = lower(lower(a, b), c), mid[i] = middle(a, b, c), high[i] = higher(higher(a, b), c);
    }
    four found = middle(higher(higher(low[0], low[1]), low[2]), middle(mid[0], mid[1], mid[2]), lower(lower(high[0], high[1]), high[2]));
    return (vector){found.x, found.y};
}

// Add a patch's vector to its pixels, each weighted by how well it matches there.
INLINE void spread(const level *in, int top, int left, vector by, float *flow, float *weights) {
    patch of;
    of.top = top, of.left = left;
    eight rows[PATCH];
    for (int i = 0; i < PATCH; i++) of.pixels[i] = row_at(in->current + (ptrdiff_t)(top + i) * in->pitch + left);
    differences(in, &of, by, rows);
    ptrdiff_t place = (ptrdiff_t)top * in->width + left, size = (ptrdiff_t)in->height * in->width;
    for (int i = 0; i < PATCH; i++, place += in->width) {
        eight error = __builtin_elementwise_abs(rows[i]), weight = 1 / (error > 1 ? error : (eight)1);
        *(eight *)(flow + place) += weight * by.x, *(eight *)(flow + size + place) += weight * by.y;
        *(eight *)(weights + place) += weight;
    }
}

// Replace `flow`, that of the coarser level or NULL for none, by this level's. vectors: one for each patch.
static void refine(const level *in, const level *coarser, float *restrict flow, float *restrict weights, vector *vectors) {
    int rows = patches(in->height), columns = patches(in->width), count = rows * columns;
    ptrdiff_t size = (ptrdiff_t)in->height * in->width;
    for (int number = 0; number < count; number++) {
        vectors[number] = (vector){};
        if (!coarser) continue;
        int y = (start_of(number / columns, in->height) + PATCH / 2) / 2, x = (start_of(number % columns, in->width) + PATCH / 2) / 2;
        const float *from = flow + (ptrdiff_t)y * coarser->width + x;
        vectors[number] = (vector){2 * from[0], 2 * from[(ptrdiff_t)coarser->height * coarser->width]};
    }
    for (ptrdiff_t i = 0; i < size; i++) flow[i] = flow[size + i] = weights[i] = 0;
    for (int way = 1; way >= -1; way -= 2)
        for (int i = 0; i < rows; i++)
            for (int j = 0; j < columns; j++) {
                int row = way > 0 ? i : rows - 1 - i, column = way > 0 ? j : columns - 1 - j;
                vector *own = vectors + row * columns + column, others[2] = {own[j ? -way : 0], own[i ? -way * columns : 0]};
                patch one;
                read_patch(in, start_of(row, in->height), start_of(column, in->width), &one);
                *own = search(in, &one, *own, others);
            }
    for (int row = 0; row < rows; row++)
        for (int column = 0; column < columns; column++)
            spread(in, start_of(row, in->height), start_of(column, in->width), median_at(vectors, row, column, rows, columns), flow, weights);
    for (ptrdiff_t i = 0; i < size; i++) flow[i] /= weights[i], flow[size + i] /= weights[i];
}

// Floats that `estimate_flow` needs for itself.
ptrdiff_t flow_scratch(int height, int width) {
    ptrdiff_t count = (ptrdiff_t)height * width + 2 * (ptrdiff_t)patches(height) * patches(width);
    for (; height >= PATCH && width >= PATCH; height /= 2, width /= 2) count += 2 * (ptrdiff_t)(height + 2 * BORDER) * (width + 2 * BORDER);
    return count;
}

// Write where each pixel of `current` is in `previous`, (2, height, width). Both sides are at least PATCH.
void estimate_flow(const uint8_t *current, const uint8_t *previous, int height, int width, float *flow, float *scratch) {
    level levels[LEVELS];
    int count = 0;
    for (int h = height, w = width; count < LEVELS && (!count || (h >= PATCH && w >= PATCH && h + w >= 40)); h /= 2, w /= 2, count++) {
        ptrdiff_t pitch = w + 2 * BORDER, size = (h + 2 * BORDER) * pitch;
        level *own = levels + count;
        *own = (level){scratch + BORDER * pitch + BORDER, scratch + size + BORDER * pitch + BORDER, h, w, (int)pitch};
        scratch += 2 * size;
        for (int which = 0; which < 2; which++) {
            float *restrict image = which ? own->previous : own->current;
            const uint8_t *restrict bytes = which ? previous : current;
            if (count) halve(which ? own[-1].previous : own[-1].current, own[-1].pitch, image, own);
            for (ptrdiff_t y = 0; !count && y < h; y++)
                for (int x = 0; x < w; x++) image[y * pitch + x] = bytes[y * w + x];
            repeat_edges(image, own);
        }
    }
    for (int number = count - 1; number >= 0; number--)
        refine(levels + number, number + 1 < count ? levels + number + 1 : 0, flow, scratch, (vector *)(scratch + (ptrdiff_t)height * width));
}
