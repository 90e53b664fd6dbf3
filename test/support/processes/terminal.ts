/** Gives a program a controlling terminal, without which its SIGINT is no Ctrl-C. Node cannot open one, and `script` would stay in between. */

const program = `
import fcntl, os, sys, termios
os.setsid()
master, terminal = os.openpty()
fcntl.ioctl(terminal, termios.TIOCSCTTY, 0)
for end in master, terminal: os.set_inheritable(end, True)
os.execvp(sys.argv[1], sys.argv[1:])`

/** Put it before a command, which keeps its process id and its standard streams. */
export const atTerminal: readonly string[] = ['python3', '-c', program]
