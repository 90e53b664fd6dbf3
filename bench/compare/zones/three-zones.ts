/** `--zones`: the processes that start after this call have the latencies of three zones. See delays.c. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { benchDirectory } from '../../harness.ts'
import { requireProgram } from '../systems/system.ts'

export function modelThreeZones(): void {
  requireProgram('cc', 'install a C compiler')
  const source = fileURLToPath(new URL('./delays.c', import.meta.url))
  const library = join(benchDirectory(), 'delays.so')
  execFileSync('cc', ['-shared', '-fPIC', '-O2', '-o', library, source, '-ldl', '-lpthread'])
  process.env['LD_PRELOAD'] = library
  // Otherwise Java connects through IPv6, which is not delayed.
  process.env['JAVA_TOOL_OPTIONS'] = '-Djava.net.preferIPv4Stack=true'
}
