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
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from xml.etree import ElementTree

ROOT = Path(__file__).resolve().parents[2]
SOURCE = ROOT / 'build/site-source'
SITE = ROOT / 'build/site'
DOXYGEN = ROOT / 'build/reference'
INDEX = Path('docs/README.md')
KEYWORDS = Path('docs/site/keywords.txt')
IMAGES = {'.svg', '.png'}
LANGUAGES = {'.hpp': 'cpp', '.ipp': 'cpp', '.cpp': 'cpp', '.py': 'python', '.sh': 'sh', '.toml': 'toml',
             '.yaml': 'yaml', '.yml': 'yaml'}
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
        if compound is None or compound.get('kind') not in ('class', 'struct', 'namespace'):
            continue
        if not (DOXYGEN / 'html' / f'{path.stem}.html').exists():
            continue
        page, scope = f'api/{path.stem}.html', compound.findtext('compoundname', '')
        yield entry(page, scope, compound)
        yield entry(f'{page}#details', scope, compound)  # The theme shows the first section as the page.
        seen = set()
        for member in compound.iter('memberdef'):
            name = member.findtext('name', '')
            if name not in seen and member.get('prot') == 'public':
                seen.add(name)
                yield entry(f'{page}#{member.get("id", "").rpartition("_1")[2]}', f'{scope}::{name}', member)


def location_of(page: Path) -> str:
    return str(page.with_name('index.html') if page.name == 'README.md' else page.with_suffix('.html'))


def keywords() -> dict[str, list[str]]:
    """Returns the search keywords for the location of each page in the index."""
    rows = dict(re.findall(r'^([^#\s]+): (.*(?:\n .*)*)', read(KEYWORDS), re.MULTILINE))
    if odd := rows.keys() ^ {link for _, link, _ in INDEX_ROW.findall(read(INDEX))}:
        sys.exit(f'{KEYWORDS} and {INDEX} must list the same pages, but only one lists {sorted(odd)}')
    # The theme splits a query at spaces and hyphens, but does not split a tag.
    tags = {location_of(resolve(INDEX, link)): sorted(set(re.split(r'[\s-]+', words)))
            for link, words in rows.items()}
    # A match in a short list would score higher, so the lists are padded to the same length.
    longest = max(map(len, tags.values()))
    return {location: words + ['_'] * (longest - len(words)) for location, words in tags.items()}


def searchable(docs: list[dict[str, str]], pages: list[Path]) -> Iterator[dict[str, str]]:
    """Omits source listings, the pages under tests/, and the sections of format pages."""
    wanted = {location_of(page) for page in pages if not page.is_relative_to('tests')}
    seen: Counter[str] = Counter()
    for doc in docs:
        page = doc['location'].partition('#')[0]
        seen[page] += 1
        # A page's first entry has its whole text, and its second has the heading that the theme shows.
        # Without the other headings, a format page is still found by its text, but ranks lower.
        if page in wanted and (seen[page] <= 2 or not page.startswith('docs/format/')):
            yield doc


def complete_search(pages: list[Path]) -> None:
    """Adds the keywords and the API reference to the search index."""
    path = SITE / 'search/search_index.json'
    index = json.loads(path.read_text(encoding='utf-8'))
    index['docs'] = list(searchable(index['docs'], pages))
    # The theme searches a page's own title but shows its first heading, so the title can carry a description.
    titles = {location_of(resolve(INDEX, link)): f'{title} {contents}'
              for title, link, contents in INDEX_ROW.findall(read(INDEX))}
    tags = keywords()
    for doc in index['docs']:
        if doc['location'] in titles:
            doc.update(title=titles[doc['location']], tags=tags[doc['location']])
    index['docs'] += api_entries()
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
    run = subprocess.run(['mkdocs', 'build', '--strict', '--config-file', config], check=False,
                         stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if run.returncode != 0:
        print(run.stdout, file=sys.stderr)
        return 1
    complete_search(pages)
    return 0


if __name__ == '__main__':
    sys.exit(main())
