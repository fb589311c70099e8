# chorad_static: the server as one file that needs no library of the host, for the tarball.
# It links the same objects as chorad. Debian has no static wslay, and its static libcurl
# needs Kerberos' shared libraries, so both are built from Debian's source packages, which
# packaging/tarball/build unpacks.
set(sources ${CMAKE_SOURCE_DIR}/build/sources)
add_library(static_support OBJECT EXCLUDE_FROM_ALL src/main/static/host.c src/main/static/linked.c)
target_include_directories(static_support PRIVATE src)
target_link_libraries(static_support PRIVATE client curl_client chorad_warnings)
if(NOT EXISTS ${sources} OR NOT CMAKE_BUILD_TYPE STREQUAL Release)
  return()
endif()

include(ExternalProject)
set(hardening -fstack-protector-strong -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2)
list(JOIN hardening " " curl_flags)
set(curl_archive ${CMAKE_BINARY_DIR}/curl/lib/libcurl.a)
# libcurl has no CAs of its own: src/net/curl/trust.c gives it the system's.
ExternalProject_Add(static_curl SOURCE_DIR ${sources}/curl BINARY_DIR ${CMAKE_BINARY_DIR}/curl
  EXCLUDE_FROM_ALL ON INSTALL_COMMAND "" BUILD_BYPRODUCTS ${curl_archive}
  LOG_CONFIGURE ON LOG_BUILD ON LOG_OUTPUT_ON_FAILURE ON
  CMAKE_ARGS -DCMAKE_TOOLCHAIN_FILE=${CMAKE_TOOLCHAIN_FILE} -DCHORAD_ARCH=${CHORAD_ARCH}
    -DCMAKE_BUILD_TYPE=MinSizeRel "-DCMAKE_C_FLAGS=${curl_flags}" -DBUILD_SHARED_LIBS=OFF
    -DBUILD_CURL_EXE=OFF -DBUILD_TESTING=OFF -DBUILD_EXAMPLES=OFF -DBUILD_LIBCURL_DOCS=OFF
    -DBUILD_MISC_DOCS=OFF -DENABLE_CURL_MANUAL=OFF -DHTTP_ONLY=ON -DCURL_USE_OPENSSL=ON
    -DCURL_USE_LIBPSL=OFF -DCURL_USE_LIBSSH2=OFF -DUSE_LIBIDN2=OFF -DUSE_NGHTTP2=OFF
    -DCURL_BROTLI=OFF -DCURL_ZSTD=OFF -DCURL_CA_BUNDLE=none -DCURL_CA_PATH=none
    -DCURL_CA_FALLBACK=OFF -DHAVE_POLL_FINE=1)

file(GLOB wslay_sources ${sources}/wslay/lib/*.c)
add_library(static_wslay STATIC EXCLUDE_FROM_ALL ${wslay_sources})
target_compile_options(static_wslay PRIVATE -w ${hardening})
target_compile_definitions(static_wslay PRIVATE HAVE_ARPA_INET_H HAVE_NETINET_IN_H)

cmake_path(GET GRPC_LIBRARY PARENT_PATH library_dir)
file(GLOB archives ${library_dir}/libabsl_*.a ${library_dir}/libjitterentropy.a)
find_library(UV_ARCHIVE NAMES libuv.a libuv_a.a)
file(GLOB cxx_archive ${CMAKE_SYSROOT}/usr/lib/gcc/${CMAKE_LIBRARY_ARCHITECTURE}/*/libstdc++.a)
list(SORT cxx_archive COMPARE NATURAL)
list(POP_BACK cxx_archive newest_cxx_archive)
# The modules' files rather than their targets, which would add the shared libraries.
foreach(module ${CHORAD_MODULES} proto)
  list(PREPEND archives $<TARGET_FILE:${module}>)
endforeach()

add_executable(chorad_static EXCLUDE_FROM_ALL $<TARGET_OBJECTS:chorad>
  $<TARGET_OBJECTS:static_support>)
set_target_properties(chorad_static PROPERTIES LINKER_LANGUAGE C)
add_dependencies(chorad_static chorad static_curl)
target_link_libraries(chorad_static PRIVATE chorad_commit -Wl,--start-group ${archives}
  static_wslay ${curl_archive} ${UV_ARCHIVE} -lgrpc -lgpr -laddress_sorting -lupb -lre2 -lcares
  -lprotobuf-c -lnghttp2 -llmdb -ljson-c -lyaml -lssl -lcrypto -lz -lzstd -lexpat -lpcre2-8
  -lsodium -lcrypt -l${HTTP1_LIBRARY_NAME} ${newest_cxx_archive} -lresolv -lm -Wl,--end-group)
# The map names the archives whose licences the tarball must include. src/main/static/host.c
# replaces _dl_open.
target_link_options(chorad_static PRIVATE -static-pie -s -Wl,-z,relro,-z,now,--gc-sections
  -Wl,--wrap=_dl_open,-Map=chorad_static.map)
