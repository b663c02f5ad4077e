# Defines the files that `cmake --install` installs, and the targets `package` (for Debian) and `tarball`.
include(GNUInstallDirs)
set(docs ${CMAKE_INSTALL_DATADIR}/doc/redraft-server)

foreach(file redraft-admin.1 redraft-server.1 bash-completion)
  add_custom_command(OUTPUT ${file} DEPENDS redraft-admin COMMAND redraft-admin generate ${file} >${file})
  list(APPEND generated ${file})
endforeach()
add_custom_target(programs ALL DEPENDS redraft-server redraft-admin ${generated})

install(TARGETS redraft-server redraft-admin COMPONENT program)
foreach(name libstdc++.so.6 libgcc_s.so.1)  # cmake/compiler.cmake
  install(FILES ${runtime_${name}} RENAME ${name} DESTINATION lib/redraft COMPONENT program)
  install(CODE "execute_process(COMMAND_ERROR_IS_FATAL ANY COMMAND ${CMAKE_STRIP} --strip-debug
                \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/lib/redraft/${name}\")" COMPONENT program)
endforeach()
install(FILES gcc-runtime DESTINATION ${docs}/libraries COMPONENT program)
foreach(program redraft-admin redraft-server)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/${program}.1 DESTINATION ${CMAKE_INSTALL_DATADIR}/man/man1 COMPONENT program)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/bash-completion RENAME ${program}
          DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions COMPONENT program)
endforeach()
install(FILES ${PROJECT_SOURCE_DIR}/LICENSE DESTINATION ${docs} RENAME copyright COMPONENT program)
install(FILES ${PROJECT_SOURCE_DIR}/README.md ${PROJECT_SOURCE_DIR}/SECURITY.md DESTINATION ${docs} COMPONENT program)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/docs DESTINATION ${docs} COMPONENT program)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/examples DESTINATION ${docs} USE_SOURCE_PERMISSIONS COMPONENT program
        PATTERN __pycache__ EXCLUDE)
install(FILES redraft.conf redraft-proxy.conf DESTINATION ${docs} COMPONENT program)

# The package's system files go to Debian's standard paths, regardless of the prefix. The tarball has only the units.
function(install_unit name mode instance of_instance options)
  configure_file(redraft-server.service.in ${name} @ONLY)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/${name} DESTINATION /usr/lib/systemd/system
          COMPONENT system EXCLUDE_FROM_ALL)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/${name} DESTINATION lib/systemd/system COMPONENT units EXCLUDE_FROM_ALL)
endfunction()
install_unit(redraft-server.service "" "" "" "")
install_unit(redraft-proxy.service "proxy " "-proxy" ": the proxy for the applications of this machine" "")
install_unit(redraft-server@.service "" "-%i" ": %i"
             " --dir /var/lib/redraft-%i --logfile /var/log/redraft/redraft-server-%i.log")
install(FILES redraft.conf redraft-proxy.conf DESTINATION /etc/redraft PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ
        COMPONENT system EXCLUDE_FROM_ALL)
install(FILES logrotate DESTINATION /etc/logrotate.d RENAME redraft-server COMPONENT system EXCLUDE_FROM_ALL)
install(DIRECTORY DESTINATION /var/lib/redraft COMPONENT system EXCLUDE_FROM_ALL)
install(DIRECTORY DESTINATION /var/log/redraft COMPONENT system EXCLUDE_FROM_ALL)

configure_file(package_version.cmake.in package_version.cmake @ONLY)
set(CPACK_PROJECT_CONFIG_FILE ${CMAKE_CURRENT_BINARY_DIR}/package_version.cmake)
set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME redraft-server)
set(CPACK_PACKAGE_CONTACT "the authors of redraft")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "Redis that does not lose an acknowledged write")
set(CPACK_INSTALL_CMAKE_PROJECTS
    "${CMAKE_BINARY_DIR};redraft;program;/" "${CMAKE_BINARY_DIR};redraft;system;/")
set(CPACK_STRIP_FILES ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION database)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_DEPENDS adduser)
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS "logrotate, redis-tools")
foreach(name conffiles postinst prerm postrm)
  list(APPEND CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA ${CMAKE_CURRENT_SOURCE_DIR}/debian/${name})
endforeach()

# CMake's own `package` target would build every test first. Renaming CPackConfig.cmake keeps it from being created.
set(CPACK_OUTPUT_CONFIG_FILE ${CMAKE_CURRENT_BINARY_DIR}/deb.cmake)
include(CPack)
add_custom_target(package DEPENDS programs USES_TERMINAL
                  COMMAND ${CMAKE_CPACK_COMMAND} --config ${CPACK_OUTPUT_CONFIG_FILE} -B ${CMAKE_BINARY_DIR})

add_custom_target(tarball DEPENDS programs USES_TERMINAL
                  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/tarball ${CMAKE_BINARY_DIR} ${PROJECT_VERSION})
