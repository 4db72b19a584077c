// Find large motion by semi-global matching (Hirschmueller 2008, https://doi.org/10.1109/TPAMI.2007.1166).
//
// Every block of 2 x 2 samples tries SIDE x SIDE shifts. Costs are passed on along rows and columns, with a small penalty
// for a neighbouring shift and a larger one for any other, so that a limb moves as a whole. All is in whole numbers.
#include "lanes.h"

#define SIDE 32
#define SHIFTS (SIDE * SIDE)
#define PLANES 3
#define ROOM (SHIFTS + 2 * SIDE)  // of the costs on a path: a row before and after them is never the best
#define MIN(a, b) __builtin_elementwise_min(a, b)
#define ADD(a, b) __builtin_elementwise_add_sat(a, b)

typedef uint8_t bytes __attribute__((ext_vector_type(SIDE), aligned(1), may_alias));
typedef uint16_t words __attribute__((ext_vector_type(SIDE), aligned(2), may_alias));

static void compare_block(const uint8_t *own, const uint8_t *other, int height, int width, uint8_t limit, const bytes *prior, bytes *costs) {
    ptrdiff_t line = width + SIDE;
    for (int y = 0; y < SIDE; y++) {
        bytes total = 0;
#pragma unroll
        for (int k = 0; k < 4; k++) {
            bytes sum = 0;
            for (int plane = 0; plane < PLANES; plane++) {
                bytes a = own[(plane * height + k / 2) * width + k % 2];
                bytes b = *(const bytes *)(other + (plane * (height + SIDE) + y + k / 2) * line + k % 2);
                sum = ADD(sum, __builtin_elementwise_max(a, b) - MIN(a, b));
            }
            total += MIN(sum, (bytes)limit);
        }
        costs[y] = (total >> 1) + prior[y];
    }
}

// Take a path on to the next block, and add what it brings to that block's totals. jump: 0 starts the path.
static void advance(uint8_t *path, const bytes *costs, uint8_t step, uint8_t jump, words *totals) {
    bytes next[SIDE], least = 255, *rows = (bytes *)(path + SIDE);
    for (int y = 0; y < SIDE; y++) {
        const uint8_t *row = (const uint8_t *)(rows + y);
        bytes near = MIN(MIN(rows[y - 1], rows[y + 1]), MIN(*(const bytes *)(row - 1), *(const bytes *)(row + 1)));
        next[y] = ADD(costs[y], MIN(MIN(rows[y], (bytes)jump), ADD(near, (bytes)step)));
        least = MIN(least, next[y]);
        totals[y] += __builtin_convertvector(next[y], words);
    }
    least = __builtin_reduce_min(least), rows[-1] = rows[SIDE] = 255;
    for (int y = 0; y < SIDE; y++) rows[y] = next[y] - least;
}

// Write the number of each block's best shift, row by row.
//
// own: (PLANES, height, width). other: SIDE larger in both directions. prior: a cost for each shift. limit: of a sample's.
// jumps: (2, blocks), the penalty between a block and the one left of it, and above it.
// scratch: 3 * SHIFTS bytes for each block, and ROOM for each column of blocks and one more.
void search_motion(const uint8_t *own, const uint8_t *other, int height, int width, const uint8_t *prior, int limit, int step,
                   const uint8_t *jumps, int32_t *found, uint8_t *scratch) {
    int rows = height / 2, columns = width / 2, blocks = rows * columns;
    uint8_t *paths = scratch + (ptrdiff_t)3 * SHIFTS * blocks;
    for (int back = 0; back < 2; back++)
        for (int i = 0; i < blocks; i++) {
            int block = back ? blocks - 1 - i : i, y = block / columns * 2, x = block % columns * 2;
            bytes *costs = (bytes *)(scratch + (ptrdiff_t)3 * SHIFTS * block);
            words *totals = (words *)(costs + SIDE);
            if (!back) compare_block(own + y * width + x, other + y * (width + SIDE) + x, height, width, limit, (const bytes *)prior, costs);
            for (int k = 0; !back && k < SIDE; k++) totals[k] = 0;
            advance(paths + ROOM * columns, costs, step, i % columns ? jumps[block + back] : 0, totals);
            advance(paths + ROOM * (x / 2), costs, step, i >= columns ? jumps[blocks + block + back * columns] : 0, totals);
            int32_t best = INT32_MAX;
            for (int k = 0; back && k < SHIFTS; k++) best = MIN(best, ((const uint16_t *)totals)[k] * SHIFTS + k);
            found[block] = best % SHIFTS;
        }
}
