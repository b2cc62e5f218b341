// The headers that Scripts/lib/cc precompiles for each copy of BoringSSL.
#include <algorithm>
#include <array>
#include <atomic>
#include <functional>
#include <iterator>
#include <limits>
#include <memory>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>

#if __has_include(<CNIOBoringSSL_ssl.h>)
#include <CNIOBoringSSL_ssl.h>
#else
#include <CCryptoBoringSSL_x509.h>
#endif
