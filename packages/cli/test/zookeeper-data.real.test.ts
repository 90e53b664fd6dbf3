/** `conclave serve` beside the data of Apache ZooKeeper. */
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { configurationOf } from '../src/configuration/configuration.ts'
import { readFlags } from '../src/configuration/serve-flags.ts'
import { checkZooKeeperData } from '../src/zookeeper-data.ts'
import { startCommand } from './command-process.ts'
import { folderWith } from './temporary-folder.ts'

const zooCfg = { 'zoo.cfg': 'dataDir=data\ndataLogDir=logs\nclientPort=2181\n' }

async function checkWith(files: Readonly<Record<string, string>>): Promise<string | undefined> {
  const config = join(await folderWith({ ...zooCfg, ...files }), 'zoo.cfg')
  return checkZooKeeperData(await configurationOf(await readFlags(['--config', config])))
}

test('a new peer is refused, and one with data gets a warning', async () => {
  const old = { 'data/version-2/snapshot.0': '' }

  expect(await checkWith({})).toBe(undefined)
  await expect(checkWith(old)).rejects.toThrow(/data.version-2 has data .* conclave import/)
  await expect(checkWith({ 'logs/version-2/log.1': '' })).rejects.toThrow(/logs.version-2/)
  expect(await checkWith({ ...old, 'data/conclave/conclave.json': '' })).toContain('move it away')
})

test('--ignore-zookeeper-data lifts the refusal', async () => {
  const folder = await folderWith({ ...zooCfg, 'data/version-2/log.1': '' })
  const args = ['serve', '--check', '--config', join(folder, 'zoo.cfg')]
  const runs = [args, [...args, '--ignore-zookeeper-data']].map((one) => startCommand(one).ended)

  expect(await Promise.all(runs)).toMatchObject([
    { code: 2 },
    { code: 0, notes: expect.stringContaining('dataLogDir is ignored') as string },
  ])
})
