@echo off
rem Runs the `milena` command from a clone on Windows, as the shell script beside this file does elsewhere.
setlocal
node "%~dp0scripts\ensure-built.mjs" 1>&2
if errorlevel 1 exit /b 1
node "%~dp0dist\cli\milena.js" %*
exit /b %errorlevel%
