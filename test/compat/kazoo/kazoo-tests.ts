/** Installs kazoo with what its tests need. The package contains them. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { installed } from '../../support/processes/installed.ts'

const execute = promisify(execFile)

/** Without pure_sasl, so kazoo skips its tests of SASL, which configure a JVM. `test:compat -- sasl` has ours. */
const requirements = [
  'kazoo==2.11.0',
  'pytest==9.2.0',
  'pytest-timeout==2.4.0',
  'gevent==26.9.0',
  'eventlet==0.41.4',
  'objgraph==3.7.0',
  'pyjks==20.0.0',
  // Later versions cannot make the certificates of the tests.
  'pyopenssl==23.3.0',
]

/** Returns the Python interpreter, and the folder with the installed packages. */
export async function kazooTests(): Promise<{ python: string; packages: string }> {
  const folder = await installed('kazoo-tests', requirements.join('\n'), async (into) => {
    await execute('python3', ['-m', 'venv', into])
    await execute(join(into, 'bin/python'), ['-m', 'pip', 'install', '--quiet', ...requirements])
  })
  const python = join(folder, 'bin/python')
  const where = 'import sysconfig; print(sysconfig.get_path("purelib"))'
  const { stdout } = await execute(python, ['-c', where])
  return { python, packages: stdout.trim() }
}
