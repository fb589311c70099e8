# What `cmake --install` puts where. Manual pages and completion are what the program
# prints about itself, so they are made here, when it has been built; where the unit finds it is known only
# here, too.
include(GNUInstallDirs)

install(TARGETS chorad RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})

set(made ${CMAKE_BINARY_DIR}/packaging)
set(program ${CMAKE_BINARY_DIR}/chorad)
if(CMAKE_CROSSCOMPILING_EMULATOR)
  list(JOIN CMAKE_CROSSCOMPILING_EMULATOR "' '" emulator)
  file(GENERATE OUTPUT ${program}-emulated
    CONTENT "#!/bin/sh\nexec '${emulator}' '${program}' \"$@\"\n"
    FILE_PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE)
  set(program ${program}-emulated)
endif()
install(CODE "
  set(bindir \"\${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_BINDIR}\")
  foreach(unit chorad.service chorad-backup-verify.service)
    configure_file(\"${CMAKE_SOURCE_DIR}/packaging/systemd/\${unit}.in\"
      \"${made}/\${unit}\" @ONLY)
  endforeach()
  file(REMOVE_RECURSE \"${made}/man\" \"${made}/manual\")
  execute_process(COMMAND \"${CMAKE_SOURCE_DIR}/packaging/copy-manual\"
    \"${made}/manual\" COMMAND_ERROR_IS_FATAL ANY)
  execute_process(COMMAND \"${CMAKE_SOURCE_DIR}/packaging/manuals\"
    \"${program}\" \"${made}/man\" COMMAND_ERROR_IS_FATAL ANY)
  execute_process(COMMAND gzip -9nf -r \"${made}/man\" COMMAND_ERROR_IS_FATAL ANY)
  foreach(shell bash zsh fish)
    execute_process(COMMAND \"${program}\" completion \${shell}
      OUTPUT_FILE \"${made}/chorad.\${shell}\" COMMAND_ERROR_IS_FATAL ANY)
  endforeach()")
install(DIRECTORY ${made}/man/ DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES ${made}/chorad.bash RENAME chorad
  DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions)
install(FILES ${made}/chorad.zsh RENAME _chorad
  DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions)
install(FILES ${made}/chorad.fish
  DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d)

# systemd has these folders below its own prefix only.
install(FILES ${made}/chorad.service ${made}/chorad-backup-verify.service
  packaging/systemd/chorad-backup-verify.timer DESTINATION lib/systemd/system)
install(FILES packaging/systemd/sysusers.conf RENAME chorad.conf
  DESTINATION lib/sysusers.d)
# The changelog and the alerts' runbooks link to docs/.
install(DIRECTORY ${made}/manual/ DESTINATION ${CMAKE_INSTALL_DOCDIR})
