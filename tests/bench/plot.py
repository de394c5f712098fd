"""The figures of a comparison as a drawing: how many times better Drax is than each peer, on a logarithmic scale."""

import math
from xml.sax.saxutils import escape

from rows import ROWS

COLOURS = {"etcd": "#1f6f8b", "zookeeper": "#c07f2f"}
WIDTH, LABEL, MARGIN, TOP, BAR, GAP = 900, 370, 60, 56, 13, 14
LEAST, MOST = 0.5, 64  # of the scale; what lies beyond ends there


def x_of(times):
    span = math.log(MOST / LEAST)
    place = math.log(min(max(times, LEAST), MOST) / LEAST) / span
    return LABEL + place * (WIDTH - LABEL - MARGIN)


def times_better(line, figures, peer):
    own, other = figures["drax"][line.figure], figures[peer][line.figure]
    return other / own if line.less else own / other


def peers_found(found):
    """The peers that have figures in any row."""
    return [peer for peer in COLOURS if any(peer in kept["figures"] for kept in found.values())]


def line_svg(line, title, figures, y):
    """A bar a peer."""
    peers = [peer for peer in COLOURS if line.figure in figures.get(peer, {})]
    middle = y + BAR * len(peers) / 2 + 4
    parts = [f'<text x="{LABEL - 10}" y="{middle:.0f}" text-anchor="end">{escape(title)}</text>']
    for peer in peers:
        times = times_better(line, figures, peer)
        left, right = sorted((x_of(1), x_of(times)))
        parts.append(f'<rect x="{left:.1f}" y="{y}" width="{right - left:.1f}" height="{BAR - 2}" fill="{COLOURS[peer]}"/>')
        parts.append(f'<text x="{right + 5:.1f}" y="{y + BAR - 4}" font-size="10">{times:.3g}x</text>')
        y += BAR
    return parts, y + GAP


def axis_svg(height):
    parts = []
    times = LEAST
    while times <= MOST:
        colour = "#606060" if times == 1 else "#dddddd"
        x = x_of(times)
        parts.append(f'<line x1="{x:.1f}" x2="{x:.1f}" y1="{TOP - 8}" y2="{height - 10}" stroke="{colour}"/>')
        parts.append(f'<text x="{x:.1f}" y="{TOP - 14}" text-anchor="middle" fill="#606060">{times:g}x</text>')
        times *= 2
    return parts


def key_svg(found):
    parts = ['<text x="10" y="20" font-weight="bold">Drax, times better than</text>']
    x = 190
    for peer in peers_found(found):
        colour = COLOURS[peer]
        parts.append(f'<rect x="{x}" y="10" width="12" height="12" fill="{colour}"/><text x="{x + 18}" y="20">{peer}</text>')
        x += 100
    return parts


def plot_svg(found):
    """From {row: {plan, figures}}; rows without a peer are left out, and those of lines, which have a table."""
    parts, y = [], TOP
    for row in ROWS:
        kept = found.get(row.name)
        if not kept or row.apart or not any(peer in kept["figures"] for peer in COLOURS):
            continue
        for line, title in row.titles(kept["plan"]):
            drawn, y = line_svg(line, title, kept["figures"], y)
            parts += drawn
    head = (f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{y}" font-family="sans-serif" '
            f'font-size="12">\n<rect width="{WIDTH}" height="{y}" fill="#ffffff"/>\n')
    return head + "\n".join(key_svg(found) + axis_svg(y) + parts) + "\n</svg>\n"
