"""Decide for each frame what its fields are, from the frames around it.

Every answer depends on frames at most `REACH` away, so it is the same wherever reading began. Measures are computed
when they are first needed: for progressive video that is one for each frame.

Fields are numbered in the order in which they are shown, two for each frame. Link k joins the fields k and k + 1.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import wraps
from typing import Any, NamedTuple, cast

import cv2
import numpy as np

from osediff_video.media.interlace.measures import (
    Blocks,
    Combs,
    Luma,
    Mask,
    combing,
    field_change,
    has_equal_fields,
    is_scrolled,
    is_ticker,
    may_be_combed,
    misfit,
    scrolls,
    touch,
    weave,
)
from osediff_video.media.interlace.pulldown import CYCLE, SPAN, Pulldown, find_pulldown

NEAR = 5
"""Frames to each side that vote on the field order, and on the kind of a section."""
REACH = NEAR + SPAN + 4
FADE = 0.7
"""Weight of a vote for each frame of distance."""
CLEAR_VOTE = 3.5
"""Of about 5, where all frames nearby agree."""

LEAST_MOTION = 12
"""Misfit that motion has to add in a block, beyond a share of what detail and noise give it."""
CUT = 0.5
"""From this lean on, a field belongs with one neighbour and not with the other."""
MATCH = 0.25
"""From this lean on, a field is woven with that of another frame."""
ORDERED = 0.15
"""From this vote on, a step shows a field order; progressive frames have none."""


class Lean(NamedTuple):
    """Hold how a field lies between its neighbours.

    side: 1 where it fits only the one before, -1 only the one after, 0 both alike. moves: it differs from the field of
    its parity on one side (1) or on both (2).
    """

    side: float = 0.0
    moves: int = 0


PULLED_DOWN = (Lean(1, 1), Lean(-1, 2), Lean(1, 2), Lean(-1, 1), Lean(0, 2))
"""The five fields of two frames of film, from a repeated one on."""


def remembered[T](method: Callable[..., T]) -> Callable[..., T]:
    """Keep the result of a method with the frame whose number is its first argument."""

    @wraps(method)
    def lookup(self: Evidence, number: int, *rest: Any) -> T:
        known, key = self.known[number], (method.__name__, *rest)
        if key not in known:
            known[key] = method(self, number, *rest)
        return cast(T, known[key])

    return lookup


@dataclass
class Evidence:
    """Hold the luma of a stretch of frames by their numbers, and what was measured on it.

    usual_first: the field that comes first where motion does not tell: "tff", "bff" or "auto".
    """

    usual_first: str
    luma: dict[int, Luma] = field(default_factory=dict)
    known: dict[int, dict[Any, Any]] = field(default_factory=dict)

    def add(self, number: int, luma: Luma) -> None:
        self.luma[number], self.known[number] = luma, {}

    def forget(self, number: int) -> None:
        self.luma.pop(number, None)
        self.known.pop(number, None)

    def around(self, number: int, reach: int = NEAR) -> list[tuple[int, float]]:
        """Return the numbers of the frames near one, each with the weight of its vote."""
        near = range(number - reach, number + reach + 1)
        return [(other, FADE ** abs(other - number)) for other in near if other in self.luma]

    @remembered
    def misfit(self, top: int, bottom: int) -> Blocks:
        """Return the misfit of the top field of one frame and the bottom field of another."""
        return misfit(weave(self.luma[top], self.luma[bottom]))

    def crossed(self, number: int) -> tuple[Blocks, Blocks]:
        """Return the misfits with the next frame: of the fields that are neighbours under tff, and under bff."""
        return self.misfit(number + 1, number), self.misfit(number, number + 1)

    @remembered
    def change(self, number: int, parity: int) -> Blocks:
        """Return how a field differs from that of the frame before."""
        return field_change(self.luma.get(number - 1, self.luma[number]), self.luma[number], parity)

    @remembered
    def bias(self, number: int) -> float:
        """Return up to 1 where only the top field repeats the frame before, down to -1 where the bottom one does."""
        top, bottom = self.change(number, 0), self.change(number, 1)
        weights = np.minimum(top + bottom, 100 * LEAST_MOTION)  # a bright ticker does not outvote the picture
        return float((weights * (bottom - top) / (top + bottom + 1)).sum() / (weights.sum() + 1))

    @remembered
    def pulldown(self, number: int) -> Pulldown | None:
        return find_pulldown(number, lambda other: self.bias(other) if other in self.luma else 0)

    @remembered
    def combs(self, number: int, top: int, bottom: int) -> Combs:
        """Return the combs of a weave, where frame `number` moves."""
        luma = self.luma[number]
        moved = cv2.max(*(cv2.absdiff(luma, self.luma.get(other, luma)) for other in (number - 1, number + 1)))
        return combing(weave(self.luma[top], self.luma[bottom]), cast(Luma, moved))

    @remembered
    def has_combs(self, number: int, top: int, bottom: int) -> bool:
        """Return whether a weave has combs that neither small text, stripes nor scrolling explain."""
        step, luma = number if number + 1 in self.luma else number - 1, weave(self.luma[top], self.luma[bottom])
        if step not in self.luma or not may_be_combed(luma):
            return False
        combs, frames = self.combs(number, top, bottom), (self.luma[step], self.luma[step + 1])
        if not touch(combs.likely | combs.text):
            return False
        is_apart = self.misfit(top, bottom) > 0.5 * np.minimum(*self.crossed(step))
        likely, either = combs.likely & is_apart, (combs.likely | combs.text) & is_apart
        plain = likely & combs.plain
        if touch(plain) and not combs.are_stripes and plain.sum() > 0.2 * likely.sum() and self.confirms_combs(number):
            return not scrolls(*frames, likely)
        counts = either.sum(1)
        rows = (row for row in np.argsort(-counts)[:3] if counts[row] > 1 and is_ticker(luma, frames, either, row))
        return any(self.confirms_ticker(step, top, bottom, either, row) for row in rows)

    def confirms_combs(self, number: int) -> bool:  # noqa: ARG002 - `StrictEvidence` asks for more
        return True

    def confirms_ticker(self, step: int, top: int, bottom: int, blocks: Mask, row: int) -> bool:  # noqa: ARG002 - too
        return True

    def is_combed(self, number: int) -> bool:
        return self.has_combs(number, number, number)

    def is_in_combed_section(self, number: int) -> bool:
        """Return whether frames on both sides, or this one and those on one side, are combed time and again."""
        if not any(self.is_combed(other) for other, _ in self.around(number, 2)):
            return False
        combed = [other for other, _ in self.around(number) if self.is_combed(other)]
        return len(combed) >= 3 and combed[0] <= number + 1 and combed[-1] >= number - 1

    @remembered
    def order_vote(self, number: int) -> float:
        """Return up to 1 where the step to the next frame shows the top field first, down to -1 for the bottom one."""
        if number + 1 not in self.luma:
            return 0.0
        tff, bff = self.crossed(number)
        least = np.minimum(tff, bff)
        least = np.minimum(least, self.misfit(number, number))
        return weighted_share(bff - tff, np.maximum(tff, bff) - least, least)

    @remembered
    def first(self, number: int) -> str:
        """Return which field of a frame comes first."""
        if pulldown := self.pulldown(number):
            return pulldown.first
        steps = [other for other, _ in self.around(number) if other < number + NEAR]
        vote = sum(FADE ** abs(other + 0.5 - number) * min(max(3 * self.order_vote(other), -1), 1) for other in steps)
        return "tff" if vote > 0.5 else "bff" if vote < -0.5 else self.usual_first

    @remembered
    def leans(self, number: int) -> tuple[Lean, Lean]:
        """Return how the first and the second field of a frame lie between their neighbours."""
        if pulldown := self.pulldown(number):
            return PULLED_DOWN[2 * pulldown.place % CYCLE], PULLED_DOWN[(2 * pulldown.place + 1) % CYCLE]
        is_bff, own = self.first(number) == "bff", self.misfit(number, number)
        steps = [self.crossed(one) if {one, one + 1} <= self.luma.keys() else None for one in (number - 1, number)]
        if steps == [None, None]:
            return Lean(), Lean()
        worst = np.maximum.reduce([own, *(one for step in steps if step for one in step)])
        # text or stripes that scroll by one or two rows can fit another frame better than their own
        if all(own.sum() > 1.1 * np.maximum(*step).sum() for step in steps if step) or self.is_credits(number):
            return Lean(-1, 1), Lean(1, 1)
        leans = []
        for place, step in enumerate(steps):
            link = worst if step is None else step[is_bff]
            least = np.minimum(own, link)
            changes = [self.change(one, place ^ is_bff) for one in (number, number + 1) if one in self.luma]
            # a comb has four times the energy of the difference between its fields
            comb = 4 * np.maximum.reduce(changes)
            most = np.maximum(own, link)
            motion = np.minimum.reduce([worst - least, comb, most])
            side = weighted_share(link - own if place else own - link, motion, least)
            moves = sum(bool((change > LEAST_MOTION + least / 10).any()) for change in changes)
            leans.append(Lean(side, moves) if moves and (step or own is not worst) else Lean())
        return leans[0], leans[1]

    def is_credits(self, number: int) -> bool:
        """Return whether a whole frame scrolls by two rows. In video that would give both fields the same rows."""
        step = number if number + 1 in self.luma else number - 1
        return is_scrolled(self.luma[step], self.luma[step + 1]) and not has_equal_fields(self.luma[number])

    def outward(self, number: int, place: int) -> float:
        """Return how far the first (0) or second (1) field leans away from its own frame."""
        return self.leans(number)[place].side * (-1 if place else 1)

    def is_shifted(self, number: int) -> bool:
        """Return whether the fields of a frame belong with the frames before and after it."""
        return (self.outward(number, 0) + self.outward(number, 1)) / 2 > MATCH

    def partner(self, number: int, place: int) -> int:
        """Return the frame that has the other field of the same moment; in doubt, as for the frames nearby."""
        lean, other = self.outward(number, place), number + (1 if place else -1)
        if abs(lean) <= MATCH and not self.pulldown(number):
            near = self.around(number)
            lean += sum(weight * self.outward(one, place) for one, weight in near) / sum(weight for _, weight in near)
            lean = 2 * lean if self.leans(number)[place].moves == 2 else 0
        return other if lean > MATCH and other in self.luma else number

    @remembered
    def own_vote(self, number: int) -> float:
        """Return 1 where the fields of a frame are each of another moment, down to -1 where they come in pairs."""
        leans = self.leans(number)
        if number - 1 not in self.luma or number + 1 not in self.luma or not any(moves for _, moves in leans):
            return 0
        if self.is_shifted(number):
            return -1
        # a coarse codec blurs the two fields of a frame into one, but leaves their order to be seen
        steps = self.order_vote(number - 1), self.order_vote(number)
        is_ordered, is_paired = min(steps) > ORDERED or max(steps) < -ORDERED, any(abs(s) > CUT for s, _ in leans)
        if all(moves == 2 for _, moves in leans) and (is_ordered or (not is_paired and self.is_combed(number))):
            return 1
        return -1 if is_paired else -0.5

    @remembered
    def video_vote(self, number: int) -> float:
        """Return above 0 in a section of video, below 0 in one of film or progressive frames, 0 where nothing moves."""
        if self.pulldown(number):
            return -NEAR
        return sum(weight * self.own_vote(other) for other, weight in self.around(number))

    def is_video(self, number: int) -> bool:
        """Return whether a frame lies in a section whose fields are each of another moment, clearly or with combs."""
        if self.pulldown(number):
            return False
        # at a scene change, a field seems to belong with the only neighbour that it has
        reach = int(self.is_combed(number) and not self.is_shifted(number))
        if all(self.video_vote(other) <= 0 for other, _ in self.around(number, reach)):
            return False
        is_clear = any(self.video_vote(other) > CLEAR_VOTE for other, _ in self.around(number, 3))
        return is_clear or self.is_in_combed_section(number)

    def is_cut(self, link: int) -> bool:
        """Return whether the two fields of a link are of different moments of a film."""
        before, after = (self.leans(k // 2)[k % 2].side if k // 2 in self.luma else 0 for k in (link, link + 1))
        is_inside = link // 2 in self.luma and (link + 1) // 2 in self.luma
        return is_inside and (before > CUT or after < -CUT)

    def combed_region(self, number: int, top: int, bottom: int) -> Mask:
        """Return the blocks of a weave that have to be interpolated: combs and their surroundings."""
        # progressive frames nearby count too: a ticker has gaps between its words
        near = [(other, other, other) for other, _ in self.around(number, 2) if self.fits(other)]
        if not any(self.has_combs(*one) for one in ((number, top, bottom), *near)):
            return np.zeros((1, 1), bool)
        combs = self.combs(number, top, bottom)
        combed = combs.faint | combs.text
        return cast(Mask, cv2.dilate(combed.astype(np.uint8), np.ones((3, 5), np.uint8)) > 0)

    def fits(self, number: int) -> bool:
        """Return whether most of what moves in a frame is of one moment."""
        return not self.is_cut(2 * number) and self.video_vote(number) < 0


def weighted_share(part: Blocks, whole: Blocks, floor: Blocks) -> float:
    """Return the mean of part / whole, from -1 to 1, over the blocks in which `whole` stands out of `floor`."""
    moves = whole > LEAST_MOTION + floor / 4
    part, whole = part[moves], whole[moves]
    capped = np.minimum(whole, 100 * LEAST_MOTION)  # a bright ticker does not outvote the picture
    weights = np.sqrt(capped)
    shares = np.clip(part / whole, -1, 1)
    return float((weights * shares).sum() / max(float(weights.sum()), 1))
