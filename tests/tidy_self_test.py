"""Each rule of tidy.py against a small input that breaks it, and inputs that must pass."""

import os
import tempfile
from pathlib import Path
from unittest import mock

import tidy_reference_self_test

UNIT = '#include "confman/impl/detail/a.hpp"'
LONG_BODY = '  ++a;\n' * 80
LONG_FUNCTION = 'int f(int a) {\n' + LONG_BODY + '}\n'


def header(text):
    return '#pragma once\n' + text + '\n'


# (a header below include/confman, what it includes, a part of the one expected message; None: no finding)
INCLUDE_CASES = [
    ('detail/core/a.hpp', '<vector>', None),
    ('storage/a.hpp', '"confman/detail/map/b.hpp"', 'storage may not include detail/map/b.hpp'),
    ('detail/map/a.hpp', '"confman/detail/core/b.hpp"', None),
    ('detail/core/a.hpp', '"confman/error.hpp"', None),
    ('detail/core/a.hpp', '<unistd.h>', 'core may include only the standard library'),
    ('clock/a.hpp', '"confman/detail/core/b.hpp"', 'clock may not include detail/core/b.hpp'),
    ('clock/a.hpp', '<fmt/format.h>', 'clock may include only the standard library'),
    ('config_map.hpp', '"confman/detail/config_map/config_map_async.hpp"', None),
    ('detail/config_map/config_map_async.hpp', '"confman/config_map.hpp"', None),
    ('config_map.hpp', '"confman/sim/world.hpp"', 'config_map may not include sim/world.hpp'),
    ('sim/a.hpp', '"confman/detail/group/group.hpp"', None),
    ('sim/a.hpp', '"confman/config_map.hpp"', 'sim may not include config_map.hpp'),
    ('check/a.hpp', '"confman/detail/core/b.hpp"', 'check may not include detail/core/b.hpp'),
    ('check/a.hpp', '"confman/error.hpp"', None),
    ('sim/a.hpp', '"confman/check/b.hpp"', 'sim may not include check/b.hpp'),
    ('check/a.hpp', '<rapidjson/document.h> <fmt/format.h> <cereal/external/rapidjson/document.h>', None),
    ('check/a.hpp', '<unistd.h>', 'check may include only the standard library, fmt and RapidJSON'),
    ('check/a.hpp', '<cereal/cereal.hpp>', 'only wire/ may include cereal'),
    ('detail/map/a.hpp', '<rapidjson/document.h>', 'only check/ and files/ may include RapidJSON'),
    ('files/a.hpp', '<rapidjson/reader.h> "confman/detail/map/b.hpp"', None),
    ('files/a.hpp', '"confman/detail/async/b.hpp"', 'files may not include detail/async/b.hpp'),
    ('detail/map/a.hpp', '"confman/files/b.hpp"', 'map may not include files/b.hpp'),
    ('api/core/a.hpp', '"confman/api/map/b.hpp"', 'core may not include api/map/b.hpp'),
    ('detail/service/a.hpp', '"confman/client.hpp"', 'service may not include client.hpp'),
    ('detail/node/a.hpp', '"confman/detail/node/host/b.hpp"', 'node may not include detail/node/host/b.hpp'),
    ('error.hpp', '"confman/detail/core/a.hpp"', 'a shared header may not include'),
    ('detail/map/a.hpp', '<cereal/cereal.hpp>', 'only wire/ may include cereal'),
    ('wire/a.hpp', '<cereal/cereal.hpp>', None),
    ('storage/a.hpp', '<asio/post.hpp>', 'storage may not include Asio'),
    ('detail/group/group.hpp', '<asio.hpp>', 'group may not include Asio'),
    ('scope.hpp', '<asio/post.hpp>', 'this top-level header may not include Asio'),
    ('lock.hpp', '<asio/post.hpp>', None),
    ('detail/map/a.hpp', '"b.hpp"', 'in full'),
]

# (name, files, the expected message as above)
CASES = [
    ('a public type in an internal header',
     {'include/confman/detail/map/a.hpp':
      header('namespace confman {\nstruct a {};\n}  // namespace confman')}, 'defines a public name'),
    ('an internal type in an internal header',
     {'include/confman/detail/map/a.hpp':
      header('namespace confman::detail {\nstruct a {};\n}  // namespace confman::detail')}, None),
    ('ipp counts as its folder',
     {'include/confman/detail/core/impl/a.ipp': header('#include "confman/wire/b.hpp"'),
      'include/confman/impl/detail/a.hpp': header('#include "confman/detail/core/impl/a.ipp"'),
      'include/confman/impl/a.hpp': header(UNIT), 'src/a.cpp': UNIT + '\n'},
     'core may not include wire/b.hpp'),
    ('an internal layer at the top', {'include/confman/group/a.hpp': header('int a();')},
     'put internal files below detail/'),
    ('unknown layer', {'include/confman/detail/stuff/a.hpp': header('')[:-1]}, 'stuff is not a layer'),
    ('fmt/core.h in the library', {'src/a.cpp': '#include <fmt/core.h>\n'}, 'include <fmt/format.h>'),
    ('fmt/core.h in an example', {'examples/a.hpp': header('#include <fmt/core.h>')}, 'lacks fmt::format'),
    ('fmt::join without its header', {'src/a.cpp': 'auto a = fmt::join(b, c);\n'}, 'include <fmt/ranges.h>'),
    ('long file', {'src/a.cpp': '// x\n' * 601}, '601 lines'),
    ('long function', {'src/a.cpp': '#pragma once\n' + LONG_FUNCTION}, 'function f has 82 lines'),
    ('long function, excused',
     {'src/a.cpp': '// tidy: long-function a table of cases\n' + LONG_FUNCTION}, None),
    ('an excuse needs a reason',
     {'src/a.cpp': '// tidy: long-function\n' + LONG_FUNCTION}, 'function f has 82 lines'),
    ('long constructor', {'src/a.cpp': 'namespace n {\nclass c final : public b<int> {\n public:\n'
                                       '  c() noexcept : x_{1}, y_{2} {\n' + LONG_BODY + '  }\n};\n}\n'},
     'function c has 82 lines'),
    ('long lambda', {'src/a.cpp': 'auto f = [](int a) -> int {\n' + LONG_BODY + '};\n'}, 'has 82 lines'),
    ('long test case', {'tests/unit/a.cpp': 'TEST_CASE("a {") {\n' + LONG_BODY + '}\n'},
     'function TEST_CASE has 82 lines'),
    ('long constrained function',
     {'src/a.cpp': 'template <class T>\nint f(T a) requires foo<T> {\n' + LONG_BODY + '}\n'},
     'function f has 83 lines'),
    ('long class of short functions',
     {'src/a.cpp': 'struct s {\n' + '  int f() { return 1; }\n' * 90 + '};\n'}, None),
    ('long enum and table', {'src/a.cpp': 'enum class e : int {\n' + '  a,\n' * 90 + '};\nint t[] = {\n' +
                             '  1,\n' * 90 + '};\n'}, None),
    ('braces in literals',
     {'src/a.cpp': 'void f() { char a = \'{\'; auto b = "{"; int c = 1\'000; /* { */ }\n' +
                   '// x\n' * 90 + 'void g() {}\n'}, None),
    ('braces in macros', {'src/a.cpp': '#define OPEN {\n#if X\nvoid f() {\n#else\nvoid g() {\n#endif\n}\n' +
                          '// x\n' * 90}, None),
    ('long line', {'src/a.cpp': '// ' + 'x' * 110 + '\n'}, '113 columns'),
    ('tab', {'src/a.cpp': 'int\ta;\n'}, 'a tab'),
    ('trailing whitespace', {'src/a.cpp': '// x \n'}, 'trailing whitespace'),
    ('no pragma once', {'include/confman/detail/core/a.hpp': 'int a();\n'}, '#pragma once is missing'),
    ('utils', {'src/utils.cpp': 'int a;\n'}, 'name the file after what it does'),
    ('a test sleeps', {'tests/unit/a.cpp': 'std::this_thread::sleep_for(x);\n'}, 'a test sleeps'),
    ('a test reads the wall clock',
     {'tests/sim/a.cpp': 'std::chrono::system_clock::now();\n'}, 'a test sleeps'),
    ('a network test sleeps', {'tests/net/a.cpp': 'std::this_thread::sleep_for(x);\n'}, None),
    ('private path', {'src/a.cpp': '// see /wo' 'rk/x\n'}, 'outside the repository'),
    ('shared path', {'src/a.cpp': '// see ../sha' 'red/x\n'}, 'outside the repository'),
    ('a promise stays as it was written', {'tests/promises/api/a.cpp': 'int\ta ;  \n' + LONG_BODY}, None),
    ('private path in a promise', {'tests/promises/a.sh': '# see /wo' 'rk/x\n'}, 'outside the repository'),
    ('unfinished', {'src/a.cpp': '// TO' 'DO: x\n'}, 'unfinished business'),
    ('no newline at the end', {'src/a.cpp': 'int a;'}, 'exactly one newline'),
    ('a port of another version',
     {'include/confman/config.hpp': header('#define CONFMAN_VERSION_STRING "0.2.0"'),
      'packaging/vcpkg/ports/confman/vcpkg.json': '{"version": "0.1.0"}\n'}, 'not the version of'),
    ('an overlay that is not the port',
     {'packaging/vcpkg/ports/confman/vcpkg.json': '{"supports": "linux"}\n',
      'packaging/vcpkg/overlay/confman/vcpkg.json': '{}\n'}, 'differs from'),
    ('body not compiled',
     {'include/confman/detail/core/impl/a.ipp': header('int a();')}, 'included by 0 units'),
    ('a unit that the library lacks',
     {'include/confman/impl/detail/a.hpp': header('int a();'), 'include/confman/impl/a.hpp': header(UNIT)},
     'included by 0 files in src/'),
    ('a unit that the implementation headers lack',
     {'include/confman/impl/detail/a.hpp': header('int a();'), 'src/a.cpp': UNIT + '\n'},
     'included by 0 headers in impl/'),
]

# These run with Google's style. All other cases run without formatting.
FORMAT_CASES = [
    ('bad format', {'src/a.cpp': 'int  a ;\n'}, 'not formatted'),
    ('good format', {'src/a.cpp': 'int a;\n'}, None),
    ('a new promise is formatted', {'tests/promises/api/0.2.0/a.cpp': 'int  a ;\n'}, 'not formatted'),
    ('a released promise keeps its format', {'tests/promises/api/errors.cpp': 'int  a ;\n'}, None),
]

# (name, what stands in for clang-format; None: nothing does, a part of the expected message)
TOOL_CASES = [
    ('no clang-format', None, 'format not checked'),
    ('another clang-format', 'echo clang-format version 19.1.0', 'found: clang-format version 19.1.0'),
]


def outcomes(check_tree):
    """Yields the name, the expected message and the findings of each case."""

    def findings(files, style='DisableFormat: true\nSortIncludes: Never'):
        with tempfile.TemporaryDirectory() as root:
            for path, text in {**files, '.clang-format': f'{style}\nColumnLimit: 110\n'}.items():
                Path(root, path).parent.mkdir(parents=True, exist_ok=True)
                Path(root, path).write_text(text, encoding='utf-8')
            return check_tree(root)[0].findings

    for path, targets, expected in INCLUDE_CASES:
        text = header('\n'.join(f'#include {target}' for target in targets.split()))
        yield f'{path} includes {targets}', expected, findings({'include/confman/' + path: text})
    for name, files, expected in CASES:
        yield name, expected, findings(files)
    for name, files, expected in FORMAT_CASES:
        yield name, expected, findings(files, 'BasedOnStyle: Google')
    for name, script, expected in TOOL_CASES:
        with tempfile.TemporaryDirectory() as tools, mock.patch.dict(os.environ, PATH=tools):
            if script is not None:
                tool = Path(tools, 'clang-format')
                tool.write_text(f'#!/bin/sh\n{script}\n', encoding='utf-8')
                tool.chmod(0o755)
            yield name, expected, findings({'src/a.cpp': 'int a;\n'})
    for files, expected in tidy_reference_self_test.CASES:
        yield files, expected, tidy_reference_self_test.findings(files)


def run(check_tree):
    failed = 0
    cases = list(outcomes(check_tree))
    for name, expected, findings in cases:
        good = not findings if expected is None else len(findings) == 1 and expected in findings[0]
        if not good:
            failed += 1
            print(f'self-test: {name}: expected {expected!r}, got {findings}')
    print(f'tidy self-test: {len(cases) - failed} passed, {failed} failed')
    return 1 if failed else 0
