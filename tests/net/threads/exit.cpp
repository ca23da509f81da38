// Returns from main() while the static map of a DLL runs. See exit_library.cpp.
__declspec(dllimport) bool start_static_objects(const char* directory);

int main(int argc, char** argv) {
  return argc == 2 && start_static_objects(argv[1]) ? 0 : 1;
}
