"""Builds build/site with MkDocs from the repository's Markdown files and from Doxygen's output.

MkDocs reads only one folder, so this script copies the pages to build/site-source, and adds a page for each
source file or folder that they link to. docs/site.sh runs it after Doxygen.
"""

import html
import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from xml.etree import ElementTree

ROOT = Path(__file__).resolve().parents[2]
SOURCE = ROOT / 'build/site-source'
SITE = ROOT / 'build/site'
DOXYGEN = ROOT / 'build/reference'
INDEX = Path('docs/README.md')
KEYWORDS = Path('docs/site/keywords.txt')
IMAGES = {'.svg', '.png'}
LANGUAGES = {
    '.h': 'c',
    '.c': 'c',
    '.hpp': 'cpp',
    '.ipp': 'cpp',
    '.cpp': 'cpp',
    '.py': 'python',
    '.sh': 'sh',
    '.toml': 'toml',
    '.yaml': 'yaml',
    '.yml': 'yaml',
}
CODE_OR_LINK = re.compile(r'^ *```.*?^ *```$|`[^`\n]+`|\]\((?!\w+:)([^)#\s]+)', re.MULTILINE | re.DOTALL)
INDEX_ROW = re.compile(r'^\| \[(.+?)\]\((.+?)\) \| (.+) \|$', re.MULTILINE)
FLOWCHART = re.compile(r'```mermaid\nflowchart([^`]*)')
API_BUTTON = '[Open the API reference](../../api/index.html){ .md-button .md-button--primary }'

Navigation = list[dict[str, 'str | Navigation']]


def read(path: Path) -> str:
    return (ROOT / path).read_text(encoding='utf-8')


def resolve(page: Path, link: str) -> Path:
    return Path(os.path.normpath(page.parent / link))


def manual_pages() -> Iterator[Path]:
    for folder, folders, files in os.walk(ROOT):
        folders[:] = sorted(name for name in folders if not name.startswith(('.', 'build')))
        yield from (Path(folder, name).relative_to(ROOT) for name in sorted(files) if name.endswith('.md'))


def stage(path: Path) -> Path:
    """Writes the page for a file or folder, and for everything that it links to. Returns the page's path."""
    source = ROOT / path
    if not source.exists():
        return path  # MkDocs reports the broken link.
    if source.is_dir():
        page = path / 'README.md'
        if (ROOT / page).exists():
            return stage(page)
    else:
        page = path if path.suffix in {'.md', *IMAGES} else path.with_name(path.name + '.md')
    target = SOURCE / page
    if target.exists():
        return page
    target.parent.mkdir(parents=True, exist_ok=True)
    target.touch()  # Pages link to each other, so this ends the recursion.
    if path.suffix in IMAGES:
        shutil.copyfile(source, target)
    else:
        target.write_text(markdown_for(path, page), encoding='utf-8')
    return page


def markdown_for(path: Path, page: Path) -> str:
    def relink(match: re.Match[str]) -> str:
        if not match[1]:
            return match[0]
        return '](' + os.path.relpath(stage(resolve(page, match[1])), page.parent)

    if (ROOT / path).is_dir():
        names = sorted(name for name in os.listdir(ROOT / path) if not name.startswith(('.', '__')))
        text = f'# {path}\n\n' + ''.join(f'- [`{name}`]({name})\n' for name in names)
    elif path.suffix == '.md':
        # The theme's version of Mermaid fails on some flowcharts, and prints <b> tags as text.
        text = FLOWCHART.sub(lambda match: '```mermaid\ngraph' + re.sub('</?b>', '', match[1]), read(path))
    else:
        code = (ROOT / path).read_text(encoding='utf-8', errors='replace').rstrip()
        return f'# {path}\n\n~~~~~~{LANGUAGES.get(path.suffix, "text")}\n{code}\n~~~~~~\n'
    return CODE_OR_LINK.sub(relink, text).replace('<!-- site: api -->', API_BUTTON)


def navigation(pages: list[Path]) -> Navigation:
    """Follows the tables of the index, and appends the pages that the index lacks to its last section."""

    def titled(page: Path) -> dict[str, str | Navigation]:
        heading = re.search(r'^# (.+)', read(page), re.MULTILINE)
        return {heading[1].replace('`', '') if heading else str(page): str(page)}

    listed = {Path('README.md'), INDEX}
    result: Navigation = [{'Home': [{'Overview': 'README.md'}, {'Contents': str(INDEX)}]}]
    entries: Navigation = []
    for section in re.split(r'^## ', read(INDEX), flags=re.MULTILINE)[1:]:
        entries = []
        for title, link, _ in INDEX_ROW.findall(section):
            page = resolve(INDEX, link)
            listed.add(page)
            entries.append({title: str(page)})
        result.append({section.splitlines()[0]: entries})
    for title, folder in (('Format specifications', 'docs/format'), ('Test suites', 'tests'), ('Other', '')):
        rest = [page for page in pages if page not in listed and page.is_relative_to(folder)]
        listed.update(rest)
        if rest:
            entries.append({title: [titled(page) for page in rest]})
    return result


def api_entries() -> Iterator[dict[str, str]]:
    """Yields a search entry for each class and namespace, and for each distinct name in it."""

    def entry(location: str, title: str, element: ElementTree.Element) -> dict[str, str]:
        # A match in a title ranks far higher. Plain names such as `leader` stay out of the titles, or they
        # would displace the manual from the results.
        brief = ''.join(text for part in element.findall('briefdescription') for text in part.itertext())
        text = f'{title.rpartition("::")[2]} - {" ".join(brief.split())}'
        return {'location': location, 'title': html.escape(title), 'text': html.escape(text)}

    for path in sorted((DOXYGEN / 'xml').glob('*.xml')):
        compound = ElementTree.parse(path).find('compounddef')
        is_c_api = path.stem == 'confman_8h'  # Its functions belong to no namespace.
        if compound is None or not (is_c_api or compound.get('kind') in ('class', 'struct', 'namespace')):
            continue
        if not (DOXYGEN / 'html' / f'{path.stem}.html').exists():
            continue
        page, scope = f'api/{path.stem}.html', compound.findtext('compoundname', '')
        yield entry(page, scope, compound)
        seen = set()
        for member in compound.iter('memberdef'):
            name = member.findtext('name', '')
            if name not in seen and member.get('prot') == 'public':
                seen.add(name)
                title = name if is_c_api else f'{scope}::{name}'
                yield entry(f'{page}#{member.get("id", "").rpartition("_1")[2]}', title, member)


def location_of(page: Path) -> str:
    return str(page.with_name('index.html') if page.name == 'README.md' else page.with_suffix('.html'))


def keywords(locations: set[str]) -> dict[str, list[str]]:
    """Returns the search keywords for each location. The location of a page stands for its introduction."""
    rows = dict(re.findall(r'^([^#\s]\S*): (.*(?:\n .*)*)', read(KEYWORDS), re.MULTILINE))
    pages = {link.partition('#')[0] for link in rows}
    if odd := pages ^ {link for _, link, _ in INDEX_ROW.findall(read(INDEX))}:
        sys.exit(f'{KEYWORDS} and {INDEX} must list the same pages, but only one lists {sorted(odd)}')
    tags = {}
    for link, words in rows.items():
        page, mark, anchor = link.partition('#')
        location = location_of(resolve(INDEX, page)) + mark + anchor
        if location not in locations:
            sys.exit(f'{KEYWORDS} lists {link}, but that page has no such section')
        # The theme splits a query at spaces and hyphens, but does not split a tag.
        tags[location] = sorted(set(re.split(r'[\s-]+', words)))
    # A match in a short list would score higher, so the lists are padded to the same length.
    longest = max(map(len, tags.values()))
    return {location: words + ['_'] * (longest - len(words)) for location, words in tags.items()}


def sections(docs: list[dict[str, str]], pages: list[Path]) -> Iterator[dict[str, str]]:
    """Yields a search entry for each section, except in source listings and in the pages under tests/."""
    wanted = {location_of(page) for page in pages if not page.is_relative_to('tests')}
    titles: dict[str, str] = {}
    for doc in docs:
        page, _, anchor = doc['location'].partition('#')
        # The entry without an anchor repeats the whole page, and would outrank the matching section.
        if page not in wanted or not anchor:
            continue
        if page in titles:
            yield {**doc, 'title': f'{doc["title"]} ({titles[page]})'}
        else:
            titles[page] = doc['title']
            yield {**doc, 'location': page}


def separate_result(doc: Mapping[str, object]) -> list[Mapping[str, object]]:
    """Returns the index entries that make a section a search result of its own.

    The theme groups results by the URL before the '#', and links each group to the top of its page. A query
    string puts the section into its own group. The theme expects each group to begin with entries for the
    page and for its heading, so two empty entries, which never match, come first.
    """
    page, _, anchor = str(doc['location']).partition('#')
    if not anchor:
        return [doc]
    group = f'{page}?section={anchor}'
    empty = [{'location': location, 'title': '', 'text': ''} for location in (group, f'{group}#_')]
    return [*empty, {**doc, 'location': f'{group}#{anchor}'}]


def complete_search(pages: list[Path]) -> None:
    """Rebuilds the search index from the sections, their keywords and the API reference."""
    path = SITE / 'search/search_index.json'
    index = json.loads(path.read_text(encoding='utf-8'))
    docs = [*sections(index['docs'], pages), *api_entries()]
    tags = keywords({doc['location'] for doc in docs})
    index['docs'] = [
        entry for doc in docs for entry in separate_result({**doc, 'tags': tags.get(doc['location'])})
    ]
    path.write_text(json.dumps(index), encoding='utf-8')


def main() -> int:
    shutil.rmtree(SOURCE, ignore_errors=True)
    shutil.copytree(DOXYGEN / 'html', SOURCE / 'api')
    shutil.copy(ROOT / 'docs/site/style.css', SOURCE)
    pages = [stage(page) for page in manual_pages()]
    added = {'docs_dir': SOURCE.name, 'site_dir': SITE.name, 'nav': navigation(pages)}
    lines = [f'{name}: {json.dumps(value)}\n' for name, value in added.items()]
    config = SITE.with_name('mkdocs.yml')
    config.write_text(read(Path('docs/site/mkdocs.yml')) + ''.join(lines), encoding='utf-8')
    # With --quiet, MkDocs would not count the warnings that --strict turns into errors.
    run = subprocess.run(
        ['mkdocs', 'build', '--strict', '--config-file', config],
        check=False,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    if run.returncode != 0:
        print(run.stdout, file=sys.stderr)
        return 1
    complete_search(pages)
    return 0


if __name__ == '__main__':
    sys.exit(main())
