/** `conclave get-acl` and `conclave set-acl`: show and replace the ACL of a znode. */
import { UsageError } from '../../configuration/usage.ts'
import { wholeNumber } from '../../frame/arguments.ts'
import { defineCommand } from '../../frame/command.ts'
import { exitCodes } from '../../frame/exit-codes.ts'
import { aclIn, aclLineText } from '../../text/znode-text.ts'
import { jsonLine, onOneLine } from '../../text/printable.ts'
import { pathFrom } from './walk-flags.ts'
import { walk } from './walk.ts'

export const getAcl = defineCommand({
  name: 'get-acl',
  about: 'Shows who may do what with a znode',
  form: 'PATH',
  examples: ['get-acl /app', 'get-acl /app --json'],
  async run({ values: [given = ''], ensemble, screen, limits, isJson }) {
    const path = pathFrom(given)
    const { acl, stat } = await (await ensemble.session()).getAcl(path, limits)
    const text = acl.map((line) => `${onOneLine(aclLineText(line))}\n`).join('')
    await screen.write(isJson ? jsonLine({ path, acl, aversion: stat.aversion }) : text)
    return undefined
  },
})

/** Maximum number of `setAcl` calls in flight. */
const batchSize = 128

export const setAcl = defineCommand({
  name: 'set-acl',
  about: 'Sets who may do what with a znode',
  form: 'PATH ACL',
  flags: {
    recursive: { about: 'set it for every znode below, too: an ACL is not inherited' },
    version: { value: 'N', about: 'only if the ACL has this version; see get-acl --json' },
  },
  details: `ACL is a list of SCHEME:ID:PERMISSIONS with commas between them, as in zkCli. The schemes are world (with the id anyone),
sasl, x509, digest, ip, and auth, which stands for the identities of this session. Permissions are all, or some of: c create
children, d delete children, r read, w write, a set the ACL.
--recursive takes many steps. The exit code is 1 if it left out znodes that this session may not read or change.`,
  examples: [
    'set-acl /billing sasl:billing:all,sasl:ops:r --recursive',
    'set-acl /public auth::all,world:anyone:r',
  ],
  isWriting: true,
  async run({ values: [given = '', text = ''], flags, ensemble, screen, limits, isJson }) {
    const root = pathFrom(given)
    const acl = aclIn(text)
    const version = wholeNumber(flags.version, '--version')
    if (flags.recursive && version !== undefined) {
      throw new UsageError('pass --recursive or --version, not both')
    }
    const session = await ensemble.session()
    let leftOutCount = 0
    const leaveOut = (path: string): void => {
      leftOutCount += 1
      screen.note(onOneLine(`${path} is left out: this session may not read or change it`))
    }
    const paths: string[] = []
    if (flags.recursive) {
      // Collect all paths first, because the new ACL may deny this session read access.
      const options = { maxLevel: Infinity, withValues: false, limits, onHidden: leaveOut }
      for await (const { path, level } of walk(session, root, options)) {
        if (level > 0 && !/^\/zookeeper(\/|$)/.test(path)) paths.push(path)
      }
    }
    await session.setAcl(root, acl, { ...limits, version })
    let count = 1
    const setBelow = async (path: string): Promise<void> => {
      try {
        await session.setAcl(path, acl, limits)
        count += 1
      } catch (error) {
        const { code } = error as { readonly code?: unknown }
        if (code === 'NO_AUTH') leaveOut(path)
        else if (code !== 'NO_NODE') throw error
      }
    }
    for (let start = 0; start < paths.length; start += batchSize) {
      await Promise.all(paths.slice(start, start + batchSize).map(setBelow))
    }
    await screen.write(isJson ? jsonLine({ path: root, count }) : `${onOneLine(root)}\n`)
    return leftOutCount === 0 ? undefined : exitCodes.refused
  },
})
