// Several floats at once, as many as the processor has lanes, and what is computed of them.
//
// A product and its sum round once, wherever the processor can do that (`fused`): then every such processor, whatever
// its number of lanes, gets the same bits. Contraction by the compiler's own choice is off.
#pragma once
#include <stddef.h>
#include <stdint.h>

#ifndef LANES
#define LANES 4
#endif
typedef float lanes __attribute__((ext_vector_type(LANES)));
typedef lanes unaligned __attribute__((aligned(4), may_alias));
typedef int32_t whole __attribute__((ext_vector_type(LANES)));

// The channels of a pixel, or neighbours in a row, on any processor.
typedef float four __attribute__((ext_vector_type(4)));
typedef four unaligned_four __attribute__((aligned(4), may_alias));

#define INLINE static inline __attribute__((always_inline))

INLINE int within(int number, int count) { return number < 0 ? 0 : number < count ? number : count - 1; }

INLINE lanes load(const float *from) { return *(const unaligned *)from; }
INLINE void store(float *to, lanes values) { *(unaligned *)to = values; }
INLINE four load_four(const float *from) { return *(const unaligned_four *)from; }
INLINE void store_four(float *to, four values) { *(unaligned_four *)to = values; }

// The first `count` of some numbers, at most LANES.
INLINE lanes load_some(const float *from, int count) {
    if (count >= LANES) return load(from);
    lanes values = 0;
    for (int i = 0; i < count; i++) values[i] = from[i];
    return values;
}

#if defined __FMA__ || defined __ARM_NEON
#define FUSED(a, b, c) __builtin_elementwise_fma(a, b, c)
#else
#define FUSED(a, b, c) ((a) * (b) + (c))
#endif

// a * b + c
INLINE lanes fused(lanes a, lanes b, lanes c) { return FUSED(a, b, c); }
INLINE four fused_four(four a, four b, four c) { return FUSED(a, b, c); }

INLINE whole as_whole(lanes x) { return __builtin_bit_cast(whole, x); }
INLINE lanes as_lanes(whole x) { return __builtin_bit_cast(lanes, x); }

// 1 + e^-x, to 1e-6 of its value.
INLINE lanes inverse_sigmoid(lanes x) {
    // e^-x = 2^(n + rest). The limit keeps n within what a float can hold: beyond it e^-x, or 1 beside it, no longer counts
    lanes power = x * -1.44269504f, limit = 126;
    power = limit < power ? limit : power;
    power = -limit > power ? -limit : power;
    // adding 1.5 * 2^23 rounds to a whole number, and leaves it in the lowest bits
    lanes shifted = power + 12582912, rest = power - (shifted - 12582912);
    lanes result = fused(1.3276472e-3f, rest, 9.6755410e-3f);
    result = fused(result, rest, 5.5507131e-2f);
    result = fused(result, rest, 2.4022120e-1f);
    result = fused(result, rest, 6.9314694e-1f);
    result = fused(result, rest, 1.0000001f);
    return 1 + as_lanes(as_whole(result) + (as_whole(shifted) << 23));
}

// NaN stays NaN.
INLINE lanes silu(lanes x) { return x / inverse_sigmoid(x); }
