# x86-64 Linux with musl, as Alpine has it. Its programs are static, and run here.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR x86_64)
# musl's own stack for threads; Zig would give them 8 MiB, and hide an overflow.
set(CMAKE_EXE_LINKER_FLAGS_INIT -Wl,-z,stack-size=131072)
set(ZIG_TARGET x86_64-linux-musl)
include("${CMAKE_CURRENT_LIST_DIR}/zig.cmake")
