# Installs the systemd units, which name the installed program, and the files for settings and
# monitoring. Nothing goes to /etc, where it could replace a node's settings.
set(units quorate.service quorate-archive.service quorate-backup.service quorate-backup.timer
          quorate-rehearsal.service quorate-rehearsal.timer)
install(CODE "
  foreach(name ${units})
    set(file \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/lib/systemd/system/\${name}\")
    message(STATUS \"Installing: \${file}\")
    file(READ \"${CMAKE_SOURCE_DIR}/packaging/\${name}\" text)
    string(REPLACE /usr/bin/quorate \"\${CMAKE_INSTALL_PREFIX}/bin/quorate\" text \"\${text}\")
    file(WRITE \"\${file}\" \"\${text}\")
    file(CHMOD \"\${file}\" PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ WORLD_READ)
  endforeach()" COMPONENT service)
install(FILES packaging/quorate.sysusers DESTINATION lib/sysusers.d RENAME quorate.conf
        COMPONENT service)
install(FILES packaging/quorate.conf packaging/backup.env packaging/helm/alerts.yml
              packaging/grafana-dashboard.json
        DESTINATION share/quorate COMPONENT service)
