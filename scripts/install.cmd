@echo off
rem Installs Coreto into .venv, with --dev also the development tools. Does nothing if nothing has changed.
rem The variable PYTHON may name the python.exe to use.
setlocal
set "root=%~dp0.."
set "inside=%root%\.venv\Scripts\python.exe"
set "stamp=%root%\.venv\installed%~1.cfg"
set "extras="
if "%~1"=="--dev" set "extras=[dev]"
set outside=py -3
if defined PYTHON set outside="%PYTHON%"

if exist "%inside%" goto install
%outside% -c "import sys; sys.exit(sys.version_info < (3, 14))"
if errorlevel 1 goto no_python
%outside% -m venv "%root%\.venv"
if errorlevel 1 exit /b 1

:install
"%inside%" -c "import filecmp, os, sys; sys.exit(not (os.path.exists(sys.argv[2]) and filecmp.cmp(*sys.argv[1:], False)))" "%root%\setup.cfg" "%stamp%"
if not errorlevel 1 exit /b 0
cd /d "%root%"
"%inside%" -m pip install --quiet --disable-pip-version-check --constraint build\tools.txt --prefer-binary --editable ".%extras%" 1>&2
if errorlevel 1 exit /b 1
copy /y setup.cfg "%stamp%" >nul
exit /b 0

:no_python
echo Coreto needs Python 3.14 or newer: https://www.python.org/downloads/ 1>&2
exit /b 1
