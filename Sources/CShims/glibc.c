// Keeps the programs running on glibc 2.34.
//
// Foundation refers to these two functions, which got a new symbol version in glibc 2.35; hypotl did not.
// Scripts/package checks that nothing else needs a later version.
long double hypotl(long double, long double);

__attribute__((visibility("hidden"))) double hypot(double x, double y) { return (double)hypotl(x, y); }

__attribute__((visibility("hidden"))) float hypotf(float x, float y) { return (float)hypotl(x, y); }
