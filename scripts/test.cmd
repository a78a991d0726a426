@echo off
rem Tests one real path through each feature: scripts\test [FOLDER or FILE]... [pytest's own arguments]
setlocal
call "%~dp0install.cmd" --dev
if errorlevel 1 exit /b 1
cd /d "%~dp0.."
set "HYPOTHESIS_STORAGE_DIRECTORY=.cache\hypothesis"
.venv\Scripts\python.exe -m tests.support.stages --default %*
exit /b %errorlevel%
