"""The geometry of charts and of the flow."""

from itertools import combinations

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from barnabas.console.flow.layout import Program, Writing, lay_out, ways_of
from barnabas.console.sweep.charts import chart, round_up
from barnabas.console.sweep.rows import Reading


@pytest.mark.parametrize(("value", "top"), [(0, 2), (0.3, 2), (7, 8), (100, 100), (101, 200), (81_000, 100_000)])
def test_the_top_of_a_chart_is_a_round_number(value, top):
    assert round_up(value) == top


def test_a_chart_ends_at_the_right_edge_and_spans_what_it_has():
    drawn = chart([(0, 0), (300, 4000)], "Lag", unit="records")
    assert (drawn.minutes, drawn.line, drawn.ticks) == (10, "M300.0 100.0L600.0 0.0h0", ["4k", "2k", "0"])


def test_the_line_is_broken_where_nothing_is_known():
    assert chart([(0, 1), (10, 1), (3000, 1)], "Lag", unit="records").line.count("M") == 2


def test_lines_that_need_not_cross_do_not():
    pairs = [("a", "1"), ("b", "2"), ("c", "1"), ("d", "3"), ("a", "3"), ("e", "2")]
    y = {box.name: box.y for box in lay_out([Reading(group, topic, 0, 0) for group, topic in pairs], {}).boxes}
    assert not any((y[t] - y[u]) * (y[g] - y[h]) < 0 for g, t in pairs for h, u in pairs)


@settings(max_examples=40, deadline=None)
@given(st.lists(st.tuples(st.sampled_from("abcdef"), st.sampled_from("123456"), st.booleans()), unique=True))
def test_boxes_stay_inside_and_apart_even_in_circles(ways):
    drawing = lay_out([Writing(g, t) if writes else Reading(g, t, 1, None) for g, t, writes in ways], {})
    width, height = drawing.box_width, drawing.box_height
    assert len(drawing.lines) == len(ways)
    assert all(0 <= it.x <= drawing.width - width and 0 <= it.y <= drawing.height - height for it in drawing.boxes)
    assert all(abs(a.x - b.x) > width or abs(a.y - b.y) > height for a, b in combinations(drawing.boxes, 2))


def test_a_pipeline_comes_first_and_without_its_inner_topics():
    other, after, inner, first = (Reading(*each, 5, 1) for each in ("xy", ("z", "out"), ("p", "p-1"), ("p", "in")))
    programs = {"p": Program("application", "p", "p", "running", ["in", "table"], ["out"], ["p-1"])}
    ways = ways_of(programs, [other, after, inner, first])
    assert ways == [first, Reading("p", "table", None, None), Writing("p", "out"), after, other]


def test_a_long_name_keeps_both_ends():
    box, _ = lay_out([Reading("g", "a" * 100 + "-changelog", 1, 1)], {}).boxes
    assert (len(box.label), box.label[:2], box.label[-10:]) == (29, "aa", "-changelog")
