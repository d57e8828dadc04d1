import pytest

from harness.drill import Drill, web_server


@pytest.fixture
def drill(tmp_path):
    return Drill(tmp_path)


@pytest.fixture(scope="module")
def url():
    with web_server() as address:
        yield address
