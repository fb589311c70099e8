# cmake -DSOURCE=src/api/console/web -DOUT=build/web -DESBUILD=... -P BundleWeb.cmake
#
# main.js and style/main.css become files whose names change with their content, pieces
# that are loaded later among them; index.html has the names filled in. All of them are
# compressed, and OUT/files.c has them in it (src/api/console/files.h).
cmake_minimum_required(VERSION 3.22)

file(REMOVE_RECURSE ${OUT}/files)
file(MAKE_DIRECTORY ${OUT}/files)

set(entries main.js)
if(EXISTS ${SOURCE}/style/main.css)
  list(APPEND entries style/main.css)
endif()
# Debian's packages for Node and for browsers.
set(ENV{NODE_PATH} /usr/share/nodejs:/usr/lib/nodejs:/usr/share/javascript)
execute_process(COMMAND ${ESBUILD} ${entries} --bundle --splitting --format=esm --minify
    --target=es2022 --entry-names=[name]-[hash] --chunk-names=[name]-[hash]
    --asset-names=[name]-[hash] --loader:.svg=dataurl --legal-comments=none
    --log-level=warning --metafile=${OUT}/meta.json --outdir=${OUT}/files
  WORKING_DIRECTORY ${SOURCE} COMMAND_ERROR_IS_FATAL ANY)

# "/main.js" in index.html -> "/main-ABCDEFGH.js"
file(READ ${SOURCE}/index.html page)
file(READ ${OUT}/meta.json meta)
string(JSON outputs GET "${meta}" outputs)
string(JSON n LENGTH "${outputs}")
math(EXPR last "${n} - 1")
foreach(i RANGE ${last})
  string(JSON path MEMBER "${outputs}" ${i})
  string(JSON entry ERROR_VARIABLE none GET "${outputs}" "${path}" entryPoint)
  if(none STREQUAL "NOTFOUND")
    get_filename_component(name "${path}" NAME)
    string(REPLACE "\"/${entry}\"" "\"/${name}\"" page "${page}")
  endif()
  if(entry STREQUAL "main.js")
    string(JSON imports GET "${meta}" outputs "${path}" imports)
  endif()
endforeach()
# What main.js imports is named in the page, too: a browser would ask for it only when it
# has read main.js, a way there and back later.
set(ahead "")
string(JSON n LENGTH "${imports}")
while(n GREATER 0)
  math(EXPR n "${n} - 1")
  string(JSON kind GET "${imports}" ${n} kind)
  string(JSON path GET "${imports}" ${n} path)
  get_filename_component(name "${path}" NAME)
  if(kind STREQUAL "import-statement")
    string(APPEND ahead "<link rel=\"modulepreload\" href=\"/${name}\">\n")
  endif()
endwhile()
string(REPLACE "</head>" "${ahead}</head>" page "${page}")
file(WRITE ${OUT}/files/index.html "${page}")

set(types .html text/html .js text/javascript .css text/css .woff2 font/woff2
  .png image/png)
set(code "/* Made by cmake/BundleWeb.cmake. */\n#include \"files.h\"\n")
set(table "")
file(GLOB files RELATIVE ${OUT}/files ${OUT}/files/*)
set(i 0)
foreach(file ${files})
  file(SIZE ${OUT}/files/${file} size)
  file(SHA256 ${OUT}/files/${file} hash)
  string(SUBSTRING ${hash} 0 16 hash)
  execute_process(COMMAND gzip -9nf ${OUT}/files/${file} COMMAND_ERROR_IS_FATAL ANY)
  get_filename_component(extension ${file} LAST_EXT)
  list(FIND types ${extension} at)
  if(at EQUAL -1)
    message(FATAL_ERROR "${file}: no content type for ${extension} in ${CMAKE_CURRENT_LIST_FILE}")
  endif()
  math(EXPR at "${at} + 1")
  list(GET types ${at} type)
  if(type MATCHES "^text/")
    string(APPEND type "; charset=utf-8")
  endif()
  string(APPEND code "
__asm__(\".pushsection .rodata\\n\"
        \"web_${i}: .incbin \\\"${OUT}/files/${file}.gz\\\"\\n\"
        \"web_${i}_end: .popsection\\n\");
extern const uint8_t web_${i}[];
extern const uint8_t web_${i}_end[];
")
  string(APPEND table
    "    {\"/${file}\", \"${type}\", \"\\\"${hash}\\\"\", web_${i}, web_${i}_end, ${size}},\n")
  math(EXPR i "${i} + 1")
endforeach()
file(WRITE ${OUT}/files.c "${code}
const struct console_file console_files[] = {
${table}};
const size_t console_files_n = sizeof(console_files) / sizeof(console_files[0]);
")
