@rem "npm start" uses exec so that signals reach Node and not a shell. This gives cmd.exe that command.
@%*
