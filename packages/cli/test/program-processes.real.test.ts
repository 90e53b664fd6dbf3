/** No process of a program works on when `lock`, `lead` or `once` has ended. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { listProcesses } from '../src/commands/owners/process-table.ts'
import { runSupervised } from '../src/commands/owners/supervised-program.ts'
import { processScreen } from '../src/frame/screen.ts'
import { commandLine, startCommand } from './command-process.ts'
import { sharedPeer } from './shared-peer.ts'
import { folderWith } from './temporary-folder.ts'

const shared = sharedPeer()
const patience = { timeout: 60_000, interval: 20 }
const isRunning = (pid: number): boolean => listProcesses().some((one) => one.pid === pid)

/** A child that writes its pid, and works until there is a file `over`, or its folder is gone. */
const step = 'echo $$ > pid; while [ -e pid ] && [ ! -e over ]; do sleep 0.02; done'

async function stepIn(folder: string): Promise<number> {
  return vi.waitFor(async () => {
    const text = await readFile(join(folder, 'pid'), 'utf8')
    expect(text).toMatch(/^\d+\n$/)
    return Number(text)
  }, patience)
}

/** Runs a script in this process, and returns when its child `step.sh` works. */
async function supervise(script: string, child = step) {
  const folder = await folderWith({ 'step.sh': child })
  const [lost, notes] = [new AbortController(), [] as string[]]
  const receivers: ((signal: NodeJS.Signals) => void)[] = []
  const ended = runSupervised(
    {
      program: ['sh', '-c', `cd "$FOLDER"; exec 2>/dev/null; ${script}`],
      screen: { ...processScreen, note: (text) => void notes.push(text) },
      signals: {
        ending: new AbortController().signal,
        renew: () => undefined,
        passTo: (receiver) => {
          receivers.push(receiver)
          return () => undefined
        },
      },
    },
    { environment: { FOLDER: folder }, lost: lost.signal, killAfterMs: 50 },
  )
  const send = (signal: NodeJS.Signals): void => receivers[0]!(signal)
  return { folder, lost, notes, send, ended, pid: await stepIn(folder) }
}

test.each(['sh step.sh; true', 'timeout 100 sh step.sh; true', 'env -i sh step.sh; true'])(
  'SIGTERM ends the child of `%s`',
  async (script) => {
    const { send, ended, pid } = await supervise(script)
    send('SIGTERM')

    expect([await ended, isRunning(pid)]).toEqual([143, false])
  },
)

test('a lost ownership kills a child that ignores SIGTERM', async () => {
  const { lost, ended, pid } = await supervise('sh step.sh; true', `trap '' TERM; ${step}`)
  lost.abort()

  expect([await ended, isRunning(pid)]).toEqual([143, false])
})

test('a program that fails takes its children with it', async () => {
  const { ended, pid } = await supervise(
    'sh step.sh & until [ -s pid ]; do sleep 0.02; done; exit 3',
  )

  expect([await ended, isRunning(pid)]).toEqual([3, false])
})

test('what a successful program leaves is waited for, with a note', async () => {
  const { folder, notes, ended, pid } = await supervise('sh step.sh &')
  await vi.waitFor(() => expect(notes.join()).toContain('waiting for processes'), patience)
  expect(isRunning(pid)).toBe(true)
  await writeFile(join(folder, 'over'), '')

  expect([await ended, isRunning(pid)]).toEqual([0, false])
})

test('SIGUSR1 reaches only the main process, and SIGKILL of the command ends all', async () => {
  const folder = await folderWith({ 'step.sh': step })
  const script = `cd ${folder}; trap 'echo reopened' USR1; sh step.sh & wait; wait`
  let seen = ''
  const args = ['--to', shared().to, 'lead', '/killed', '--', 'sh', '-c', script]
  const { child, ended } = startCommand(args, { onOutput: (out) => (seen = out) })
  const pid = await stepIn(folder)
  child.kill('SIGUSR1')
  await vi.waitFor(() => expect(seen).toBe('reopened\n'), patience)
  expect(isRunning(pid)).toBe(true)
  child.kill('SIGKILL')

  await vi.waitFor(() => expect(isRunning(pid)).toBe(false), patience)
  expect((await ended).notes).toBe('')
})

test('on a terminal, a program reads /dev/tty, and Ctrl-C also ends its orphans', async () => {
  const folder = await folderWith({
    // It ignores SIGHUP, so that the end of the terminal does not end it.
    'step.sh': `trap '' HUP; ${step}`,
    'job.sh': 'cd "${0%/*}"; read word < /dev/tty; echo "got $word"; (sh step.sh &); sleep 100',
  })
  const args = ['--to', shared().to, 'lock', '/terminal', '--', 'sh', join(folder, 'job.sh')]
  const line = [process.execPath, ...commandLine(args)].map((word) => `'${word}'`).join(' ')
  const terminal = spawn('script', ['-qec', `exec ${line}`, '/dev/null'])
  onTestFinished(() => void terminal.kill('SIGKILL'))
  let seen = ''
  terminal.stdout.on('data', (chunk: Buffer) => (seen += chunk.toString()))
  terminal.stdin.write('secret\n')
  const pid = await stepIn(folder)
  terminal.stdin.write('\u0003')
  const [code] = (await once(terminal, 'close')) as [number]

  expect([code, isRunning(pid), seen]).toEqual([130, false, expect.stringContaining('got secret')])
})
