// Windows asks a library whether it may be loaded; a C library would answer, and none is needed here.
int DllMainCRTStartup(void) { return 1; }
