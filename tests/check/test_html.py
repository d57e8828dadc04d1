"""The html reporter."""
import re


def test_the_page_escapes_all_texts_and_masks_secrets(check):
    check.write("p/inspec.yml", "name: <i>p\ninputs: [{name: word, value: 'hush&<', sensitive: true}]")
    check.write("p/controls/a.rb", r"""
        control '<i>id' do
          title "<i>title #{input('word')}"
          desc "<i>desc \e\xff"
          describe("<i>subject #{input('word')}") { it { should eq '</pre><i>' } }
        end
    """)
    check.write("waivers.yml", "<i>id: {justification: <i>why}")
    done = check.run("exec", "p", "--waiver-file", "waivers.yml", "--reporter", "html2")
    assert done.returncode == 100, done.stderr
    assert not re.search("<i>|hush|\x1b|<script|href=|src=", done.stdout)
    assert set(re.findall(r"&lt;i&gt;(\w+)", done.stdout)) == {"p", "id", "title", "desc", "subject", "why"}


def test_failures_come_first_and_equal_results_are_shared(check):
    for name in "abc":
        check.write(f"{name}/value", "bad" if name == "c" else "good")
    check.write("test.rb", """
        control('fine') { describe(1) { it { should eq 1 } } }
        control('varies') { describe(file('/value')) { its('content') { should eq 'good' } } }
    """)
    done = check.run("exec", "test.rb", *[f"--target=dir://{name}" for name in ("a", "b", "c", "<gone>")], "--reporter", "html")
    assert done.returncode == 1
    assert re.findall("<td>dir://([^<]*)", done.stdout) == ["c", "&lt;gone&gt;", "a", "b"] and "Not checked: " in done.stdout
    assert re.findall("varies|fine|(?<=<b>)dir[^<]*", done.stdout) == [
        "varies", "dir://c", "dir://a, dir://b", "fine", "dir://a, dir://b, dir://c"]
