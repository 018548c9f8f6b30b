# Installs the manual page and the shell completions, which the program prints itself.
if(CMAKE_CROSSCOMPILING AND NOT CMAKE_CROSSCOMPILING_EMULATOR)
  message(STATUS "No manual or completions will be installed: set CMAKE_CROSSCOMPILING_EMULATOR")
  return()
endif()
install(CODE "
  function(install_text path)
    set(file \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/share/\${path}\")
    get_filename_component(directory \"\${file}\" DIRECTORY)
    file(MAKE_DIRECTORY \"\${directory}\")
    message(STATUS \"Installing: \${file}\")
    execute_process(COMMAND ${CMAKE_CROSSCOMPILING_EMULATOR} \"${CMAKE_BINARY_DIR}/quorate\"
                    \${ARGN}
      OUTPUT_FILE \"\${file}\" COMMAND_ERROR_IS_FATAL ANY)
  endfunction()
  install_text(man/man1/quorate.1 manual)
  install_text(bash-completion/completions/quorate completion bash)
  install_text(fish/vendor_completions.d/quorate.fish completion fish)" COMPONENT program)
