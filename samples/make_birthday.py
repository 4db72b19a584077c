"""Make samples/birthday.mp4 and .jpg: a drawn birthday cake, with the blur, halos and noise of a tape.

python -m samples.make_birthday, from the project's root
"""

import math
from itertools import cycle
from pathlib import Path

import av
from PIL import Image, ImageDraw, ImageFont

from docs.make_gallery.sources import filter_frames, write_video

FPS = 24
FRAMES = 48
CANVAS = (1100, 820)
VIEW = (1024, 768)
COLORS = ("#d9443c", "#f2b632", "#3d9e68", "#3f7fd0", "#a05cc0")
OUTLINE = "#3a2620"
CREAM = "#fbf2e0"
TAPE = (
    "scale=256:192:out_color_matrix=bt709,format=yuv420p,gblur=sigma=0.6:sigmaV=0.3,"
    "unsharp=5:3:0.8,noise=alls=16:allf=t"
)


def draw_room(draw: ImageDraw.ImageDraw) -> None:
    for left in range(0, CANVAS[0], 110):
        draw.rectangle((left, 0, left + 55, CANVAS[1]), "#34546c")
    draw.rectangle((-10, 640, CANVAS[0] + 10, CANVAS[1]), "#b98452", OUTLINE, 6)
    draw.text((550, 110), "HAPPY BIRTHDAY", CREAM, ImageFont.load_default(104), "mm", stroke_width=3)


def draw_balloons(draw: ImageDraw.ImageDraw, time_s: float) -> None:
    for (anchor, y), color in zip(((135, 300), (225, 400), (965, 310), (880, 410)), cycle(COLORS)):
        x = anchor + 14 * math.sin(2.5 * time_s + anchor)
        draw.line((x, y, anchor, 640), CREAM, 5)
        draw.regular_polygon((x, y + 94, 16), 3, fill=color)
        draw.ellipse((x - 70, y - 88, x + 70, y + 88), color, OUTLINE, 5)
        draw.arc((x - 50, y - 68, x + 50, y + 68), 200, 250, CREAM, 9)


def draw_cake(draw: ImageDraw.ImageDraw) -> None:
    draw.ellipse((270, 630, 830, 725), "#dfe6ea", OUTLINE, 6)
    draw.rounded_rectangle((330, 440, 770, 690), 26, "#7a4630", OUTLINE, 6)
    draw.rounded_rectangle((325, 425, 775, 500), 26, "#f3b4c0")
    for left in range(325, 775, 50):
        draw.ellipse((left, 460, left + 50, 525), "#f3b4c0")
        draw.circle((left + 25, 680), 20, CREAM, OUTLINE, 4)
    draw.text((550, 588), "Emma is 5", CREAM, ImageFont.load_default(72), "mm", stroke_width=1)


def draw_candles(draw: ImageDraw.ImageDraw, time_s: float) -> None:
    for x, color in zip(range(390, 711, 80), COLORS, strict=True):
        draw.rectangle((x - 15, 320, x + 15, 445), color, OUTLINE, 4)
        for y in range(345, 440, 32):
            draw.line((x - 10, y + 6, x + 10, y - 6), CREAM, 9)
        tip = x + 9 * math.sin(9 * time_s + x)
        draw.polygon(((x - 17, 286), (tip, 236), (x + 17, 286)), "#ffc43c")
        draw.circle((x, 292), 18, "#ffc43c")
        draw.circle((x, 296), 9, CREAM)


def draw_frame(time_s: float) -> av.VideoFrame:
    scene = Image.new("RGB", CANVAS, "#2b475e")
    draw = ImageDraw.Draw(scene)
    draw_room(draw)
    draw_balloons(draw, time_s)
    draw_cake(draw)
    draw_candles(draw, time_s)
    left = round(38 + 22 * math.sin(math.pi * time_s))  # a handheld camera
    top = round(20 + 12 * math.cos(math.pi * time_s))
    view = scene.crop((left, top, left + VIEW[0], top + VIEW[1]))
    ImageDraw.Draw(view).text((1000, 750), "JUN 12 1994", "white", ImageFont.load_default(44), "rs", stroke_width=1)
    return av.VideoFrame.from_image(view)


def main() -> None:
    frames = filter_frames((draw_frame(number / FPS) for number in range(FRAMES)), TAPE)
    write_video(Path(__file__).with_name("birthday.mp4"), frames, FPS, "libx264", quality=24)
    frames[0].to_image().save(Path(__file__).with_name("birthday.jpg"), quality=90)


if __name__ == "__main__":
    main()
