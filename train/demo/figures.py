"""Draw the demo's two figures with Pillow, so that it needs no plotting library."""

import math

import numpy as np
from PIL import Image, ImageDraw

from image_core.images import to_images
from train.demo.drawings import SIDE_PX
from train.demo.scores import Images

Curve = dict[int, float]  # loss by step

SHEET_ROWS = 6
CELL_PX = 2 * SIDE_PX
GAP_PX = 6
HEADER_PX = 30

CHART_COLUMNS = 3
CHART_SIZE = (400, 280)
PLOT_BOX = (60, 40, 380, 240)
COLOURS = ("#0072b2", "#d55e00")


def draw_sheet(columns: dict[str, Images]) -> Image.Image:
    """Show the first images of each column at twice their size, under its title."""
    rows = min(SHEET_ROWS, *map(len, columns.values()))
    pitch = CELL_PX + GAP_PX
    sheet = Image.new("RGB", (GAP_PX + len(columns) * pitch, HEADER_PX + rows * pitch), "white")
    pen = ImageDraw.Draw(sheet)
    for column, (title, images) in enumerate(columns.items()):
        left = GAP_PX + column * pitch
        pen.text((left, GAP_PX), title, "black", font_size=14)
        for row, image in enumerate(images[:rows]):
            (pixels,) = to_images(image[None], np.uint8)
            cell = Image.fromarray(pixels).crop((0, 0, SIDE_PX, SIDE_PX))
            sheet.paste(cell.resize((CELL_PX, CELL_PX), Image.Resampling.NEAREST), (left, HEADER_PX + row * pitch))
    return sheet


def draw_charts(charts: dict[str, dict[str, Curve]]) -> Image.Image:
    """Draw a grid of line charts, given by title and then by the label of each curve."""
    width, height = CHART_SIZE
    rows = math.ceil(len(charts) / CHART_COLUMNS)
    figure = Image.new("RGB", (CHART_COLUMNS * width, rows * height), "white")
    for index, (title, curves) in enumerate(charts.items()):
        row, column = divmod(index, CHART_COLUMNS)
        figure.paste(draw_chart(title, curves), (column * width, row * height))
    return figure


def draw_chart(title: str, curves: dict[str, Curve]) -> Image.Image:
    """Draw one or two curves on linear axes that start at zero."""
    chart = Image.new("RGB", CHART_SIZE, "white")
    pen = ImageDraw.Draw(chart)
    left, top, right, bottom = PLOT_BOX
    last_step = max((step for curve in curves.values() for step in curve), default=1)
    highest = max((loss for curve in curves.values() for loss in curve.values()), default=0) or 1
    pen.text((left, top - 26), title, "black", font_size=16)
    pen.text((right, bottom + 6), f"step {last_step}", "black", anchor="ra", font_size=12)
    for share in (0, 0.25, 0.5, 0.75, 1):
        y = bottom - share * (bottom - top)
        pen.line((left, y, right, y), "lightgrey")
        pen.text((left - 6, y), f"{share * highest:.3g}", "black", anchor="rm", font_size=12)
    x_scale = (right - left) / last_step
    y_scale = (bottom - top) / highest
    for index, (label, curve) in enumerate(curves.items()):
        points = [(left + step * x_scale, bottom - loss * y_scale) for step, loss in sorted(curve.items())]
        if points:  # a loss that never started has none
            pen.line(points, COLOURS[index], width=2)
        pen.text((left + 110 * index, bottom + 6), label, COLOURS[index], font_size=14)
    return chart
