// Go between an image and its cells of 2 x 2 pixels, channels last. rows, columns: of cells. channels: a multiple of 16.
#include "lanes.h"

INLINE lanes size_at(const float *from) { return __builtin_elementwise_abs(load(from)); }

// Write the mean of the absolute values in each cell.
void loudness(const float *image, float *cells, int rows, int columns, int channels) {
    ptrdiff_t line = (ptrdiff_t)2 * columns * channels;
    for (int row = 0; row < rows; row++, image += line)
        for (int column = 0; column < columns; column++, image += 2 * channels, cells += channels)
            for (int c = 0; c < channels; c += LANES) {
                const float *top = image + c, *bottom = top + line;
                store(cells + c, (size_at(top) + size_at(top + channels) + size_at(bottom) + size_at(bottom + channels)) / 4);
            }
}

// A pixel lies a quarter of the way from the middle of its cell to that of the next, if there is one on its side.
INLINE lanes quarter(lanes own, lanes next) { return fused(next - own, 0.25f, own); }
INLINE int beside(int pixel, int cells) { return pixel % 2 ? (pixel / 2 + 1 < cells) : -(pixel > 0); }

// Multiply each pixel by what lies between the cells there.
void weigh(float *image, const float *cells, int rows, int columns, int channels) {
    ptrdiff_t line = (ptrdiff_t)columns * channels;
    for (int y = 0; y < 2 * rows; y++)
        for (int x = 0; x < 2 * columns; x++, image += channels) {
            const float *own = cells + y / 2 * line + x / 2 * channels, *next = own + beside(y, rows) * line;
            int across = beside(x, columns) * channels;
            for (int c = 0; c < channels; c += LANES) {
                lanes near = quarter(load(own + c), load(own + across + c));
                store(image + c, load(image + c) * quarter(near, quarter(load(next + c), load(next + across + c))));
            }
        }
}
