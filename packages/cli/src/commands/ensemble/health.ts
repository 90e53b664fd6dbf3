/** `conclave health`: whether the ensemble can write now, for probes and scripts. */
import { nowMs } from '../../frame/clock.ts'
import { defineCommand } from '../../frame/command.ts'
import { explanationOf } from '../../frame/explanation.ts'
import { exitCodeOf, exitCodes } from '../../frame/exit-codes.ts'
import { coloured } from '../../frame/screen.ts'
import { jsonLine, onOneLine } from '../../text/printable.ts'
import { noteWarnings, splitBrainText, warningsIn } from './ensemble-facts.ts'
import { sourceOf } from './ensemble-source.ts'

export const health = defineCommand({
  name: 'health',
  about: 'Checks that the ensemble can write',
  details: `It opens a session, which a quorum must store. The exit code is 0 if that works, 1 if servers answer but cannot do it,
and 3 if none answers. With discovery it is also 1 if a second ensemble works, and failing lookups give a warning.`,
  examples: ['health --timeout 2', 'health --json'],
  async run({ ensemble, limits, screen, isJson }) {
    const source = sourceOf(ensemble, limits)
    const beginMs = nowMs()
    let reason = 'ok'
    let code: number = exitCodes.done
    try {
      await (await ensemble.session()).sync(limits)
    } catch (error) {
      code = exitCodeOf(error, false)
      if (code === exitCodes.misused || limits.signal.aborted) throw error
      const peers = await source.peers([])
      const isReached = peers.some(({ role }) => role !== 'unreachable')
      if (!ensemble.isService) code = isReached ? exitCodes.refused : exitCodes.unreached
      reason =
        peers.find((one) => one.reason !== undefined)?.reason ?? explanationOf(error, 'health')
    }
    const tookMs = Math.round(nowMs() - beginMs)
    const alarms = code === exitCodes.unreached ? undefined : await source.alarms()
    const splitBrain = splitBrainText(alarms)
    if (splitBrain !== undefined) [code, reason] = [exitCodes.refused, splitBrain]
    const ok = code === exitCodes.done
    const warnings = warningsIn(alarms)
    if (!isJson) noteWarnings(screen, alarms)
    const warned = warnings.length === 0 ? {} : { warnings }
    const text = ok ? `ok, in ${String(tookMs)} ms` : `not healthy: ${onOneLine(reason)}`
    const line = `${coloured(screen, ok ? 'green' : 'red', text)}\n`
    await screen.write(isJson ? jsonLine({ ok, reason, tookMs, ...warned }) : line)
    return code
  },
})
