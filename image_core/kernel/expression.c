// Evaluate an expression of planes one row at a time, so that no intermediate result leaves the cache.
#include "resampling.h"

enum { READ, ADD, SUBTRACT, MULTIPLY, DIVIDE, MINIMUM, MAXIMUM, ABSOLUTE };

// One step of a stack machine. READ pushes a row of `from`, through the filters that have a count; past its edges it
// repeats, by `margin` samples. The others change the top row: with `number`, or with the row that they pop first.
typedef struct { int64_t operation, pops; double number; plane from; filter down, across; int64_t margin; } step;

static void convert_row(const plane *from, ptrdiff_t row, float *restrict to) {
    ptrdiff_t width = from->width;
#define CONVERT(type) \
    const type *source = (const type *)(from->samples + row * from->stride); \
    if (from->step == 1) for (ptrdiff_t x = 0; x < width; x++) to[x] = source[x]; \
    else for (ptrdiff_t x = 0; x < width; x++) to[x] = source[3 * x];
    EACH_TYPE(from->size, CONVERT)
}

static void read_row(const step *read, ptrdiff_t row, float *to, float *scratch) {
    const filter *down = &read->down, *across = &read->across;
    float *line = across->count ? scratch + read->margin : to, *end = line + read->from.width - 1;
    if (down->count) filter_down(&read->from, down->starts[row], down->weights + row * down->taps, down->taps, line);
    else convert_row(&read->from, row, line);
    for (int x = 1; x <= read->margin; x++) line[-x] = *line, end[x] = *end;
    if (across->count) filter_across(line, across, to);
}

// soon: a row of samples of `size` bytes, which memory can send meanwhile.
INLINE void apply(int operation, float *row, bool has_other, const float *other, lanes number, ptrdiff_t width, const char *soon, int size) {
#define CASE(name, result) \
    for (ptrdiff_t x = 0; operation == name && x < width; x += LANES) { \
        [[maybe_unused]] lanes a = load(row + x), b = has_other ? load(other + x) : number; \
        store(row + x, result), __builtin_prefetch(soon + x * size, 0, 2); \
    }
    CASE(ADD, a + b) CASE(SUBTRACT, a - b) CASE(MULTIPLY, a * b) CASE(DIVIDE, a / b)
    CASE(MINIMUM, b < a ? b : a) CASE(MAXIMUM, b > a ? b : a) CASE(ABSOLUTE, __builtin_elementwise_abs(a))
}

// Write rows of `to`; whole numbers are clipped to `peak`, and rounded half to even as in `inverse_sigmoid`.
//
// scratch: `depth` rows of `to`, padded to multiples of 16; then the widest row that is read, its margins, and 32 floats.
void evaluate(const step *steps, int count, int depth, const plane *to, float peak, float *scratch, int first, int last) {
    ptrdiff_t width = to->width, apart = (width + 15) & -16;
    for (ptrdiff_t row = first; row < last; row++) {
        float *next = scratch;
        char *result = to->samples + row * to->stride;
        for (const step *now = steps; now < steps + count; now++)
            if (now->operation == READ) {
                store(next + ((width - 1) & -LANES), 1);  // what is left in the padding might be slow to compute with
                read_row(now, row, next, scratch + depth * apart), next += apart;
            } else if (now->pops) next -= apart, apply(now->operation, next - apart, true, next, 0, width, result, to->size);
            else apply(now->operation, next - apart, false, 0, (float)now->number, width, result, to->size);
#define STORE(type) \
    type *restrict target = (type *)result; \
    for (ptrdiff_t x = 0; x < width; x++) { \
        float value = scratch[x], above = value > 0 ? value : 0, clipped = above < peak ? above : peak; \
        if (sizeof(type) == 4) target[x] = value; \
        else target[x] = (type)__builtin_bit_cast(uint32_t, clipped + 12582912); \
    }
        EACH_TYPE(to->size, STORE)
    }
}
