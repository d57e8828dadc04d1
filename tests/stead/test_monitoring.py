"""The alert rules and the dashboard name only what the programs export. tests/peers gives them to Prometheus."""
import json
import re

import pytest

from harness.monitored import DASHBOARD, GUIDE, JOBS, alerts, dashboard_queries
from harness.packaged import blocks

JOB_OF_PREFIX = {"stead": "etcd", "rkt": "rkt-cri"}


def selectors():
    """The job, the metric and the label matchers of each selector in a query, except those of Prometheus' own `up`."""
    for query in *alerts().values(), *dashboard_queries():
        query = re.sub(r"\[.*?\]|\b(by|without) \(.*?\)| offset \w+", "", query)
        for name, labels in re.findall(r"\b([a-z]\w*)\b(?! *\()(\{.*?\})?", re.sub(r" (and|or) ", " * ", query)):
            matchers = dict(re.findall(r'(\w+)="(.*?)"', labels))
            prefix = re.sub("stead_(fleet|vip)_", "fleet_", name).split("_")[0]
            if name != "up":
                yield matchers.pop("job", JOB_OF_PREFIX.get(prefix, prefix)), name, matchers


@pytest.mark.parametrize("job", [pytest.param(job, marks=[pytest.mark.slow] * (job == "fleet")) for job in JOBS])
def test_every_metric_is_exported(job, tmp_path):
    with JOBS[job](tmp_path) as scrape:
        series = re.findall(r"^(\w+)(\{.*\})? ", scrape(), re.M)
    wanted = [(name, matchers) for of, name, matchers in selectors() if of == job]
    assert wanted
    for name, matchers in wanted:
        assert any(name == found and all(f'{k}="{v}"' in labels for k, v in matchers.items()) for found, labels in series), name


def test_every_metric_belongs_to_a_job_of_the_guide():
    assert {job for job, _, _ in selectors()} == set(JOBS) == {"fleet", *re.findall(r"job_name: ([\w-]+)", blocks(GUIDE, "yaml")[0])}


def test_the_guide_says_what_to_do_about_every_alert():
    table = GUIDE.read_text().partition("| alert |")[2].partition("\n\n")[0]
    assert {name for cell in re.findall(r"^\|(.*?)\|", table, re.M) for name in re.findall(r"`(\w+)`", cell)} == set(alerts())


def test_panels_use_the_chosen_data_source_and_do_not_overlap():
    dashboard = json.loads(DASHBOARD.read_text())
    panels, (variable,) = dashboard["panels"], dashboard["templating"]["list"]
    assert {panel["datasource"]["uid"] for panel in panels if panel["type"] != "row"} == {"${%s}" % variable["name"]}
    assert len({panel["id"] for panel in panels}) == len(panels)
    boxes = [panel["gridPos"] for panel in panels]
    cells = [(box["x"] + x, box["y"] + y) for box in boxes for x in range(box["w"]) for y in range(box["h"])]
    assert len(set(cells)) == len(cells) and max(cells)[0] < 24
