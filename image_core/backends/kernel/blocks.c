// Copy between an image, whose rows of pixels follow each other, and its blocks, whose pixels do.
#include "lanes.h"

INLINE void copy_blocks(const float *from, float *to, int rows, int columns, int side, int run, int apart, int into_blocks) {
    for (ptrdiff_t row = 0; row < rows; row++)
        for (int column = 0; column < columns; column++)
            for (int i = 0; i < side; i++) {
                ptrdiff_t in_image = ((row * side + i) * columns + column) * run;
                ptrdiff_t in_blocks = (row * columns + column) * apart + i * run;
                const float *here = from + (into_blocks ? in_image : in_blocks);
                float *there = to + (into_blocks ? in_blocks : in_image);
                for (int k = 0; k < run; k += 4) store_four(there + k, load_four(here + k));
            }
}

// rows, columns: of blocks. side: rows of pixels in a block. run: floats in each, a multiple of 4. apart: floats from one
// block to the next. into_blocks: the way.
void regroup(const float *from, float *to, int rows, int columns, int side, int run, int apart, int into_blocks) {
    // 4 x 4 pixels of one channel or three are so few that counting them would take longer than copying
    if (side == 4 && run == 4)
        copy_blocks(from, to, rows, columns, 4, 4, apart, into_blocks);
    else if (side == 4 && run == 12)
        copy_blocks(from, to, rows, columns, 4, 12, apart, into_blocks);
    else
        copy_blocks(from, to, rows, columns, side, run, apart, into_blocks);
}
