/**
 * Clients that must keep their sessions while the leader is killed again and again. Each has
 * ephemerals and a watch from before the first kill, writes all the time, and finally checks the
 * result.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { until } from '../support/processes/waiting.ts'
import * as clients from './programs.ts'
import { survivingNodeClient } from './surviving-node-client.ts'
import { survivingZkCli } from './surviving-zkcli.ts'

/** A running client. */
export interface Survivor {
  /** Ends its work and returns a summary. Rejects if anything is wrong. */
  finish(): Promise<string>
}

/** Starts a client on these servers, `host:port,…`. */
export type StartSurvivor = (servers: string) => Promise<Survivor>

const readyWithinMs = 120_000
const finishWithinMs = 120_000

/**
 * Runs a program that prints `ready`, works until its input ends, and prints `done` if everything
 * was right.
 */
async function survivingProgram(command: readonly [string, ...string[]]): Promise<Survivor> {
  const [file, ...options] = command
  const child = spawn(file, options, { env: clients.environment })
  let printed = ''
  let complaints = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => (printed += text))
  child.stderr.setEncoding('utf8').on('data', (text: string) => (complaints += text))
  child.stdin.on('error', () => undefined)
  const ended = once(child, 'close')
  const isReady = (): boolean => printed.startsWith('ready\n')
  const hasBegun = (): boolean => isReady() || child.exitCode !== null
  await until(`${file} is ready`, hasBegun, readyWithinMs).catch(() => child.kill('SIGKILL'))
  return {
    async finish() {
      child.stdin.end()
      const late = setTimeout(() => child.kill('SIGKILL'), finishWithinMs)
      await ended
      clearTimeout(late)
      const lines = printed.trim().split('\n')
      if (child.exitCode === 0 && lines.at(-1) === 'done') return lines.slice(1, -1).join(', ')
      const how = String(child.exitCode ?? child.signalCode)
      throw new Error(`it ended with ${how}:\n${printed}${complaints}`)
    },
  }
}

/** All clients by name. */
export const survivors: Readonly<Record<string, StartSurvivor>> = {
  'kazoo-survives': async (servers) =>
    survivingProgram([await clients.python(), clients.pathOf('python/kazoo_survives.py'), servers]),
  'java-survives': async (servers) =>
    survivingProgram(
      await clients.javaCommand(clients.pathOf('java/SurvivingProgram.java'), servers),
    ),
  'curator-survives': async (servers) =>
    survivingProgram(
      await clients.javaCommand(clients.pathOf('java/SurvivingCurator.java'), servers),
    ),
  'zkcli-survives': async (servers) => survivingZkCli(servers, await clients.zkCli()),
  'c-survives': async (servers) =>
    survivingProgram([await clients.compiledC(clients.pathOf('c/survives.c')), servers]),
  'go-survives': async (servers) =>
    survivingProgram([await clients.compiledGo('./survives'), servers]),
  'node-survives': survivingNodeClient,
}
