/**
 * Our own lint rules, as a plugin of oxlint. Each forbids the syntax that a selector matches, and its
 * message says how to fix the code. .oxlintrc.jsonc says where each applies.
 */

const sansIo =
  'core and sim do no I/O: take time from `tick` and randomness from the seed, and return an effect for the rest.'

function forbid(selector, message) {
  return { create: (context) => ({ [selector]: (node) => context.report({ node, message }) }) }
}

/** What opens a handle that keeps the process alive, by module. */
const openers = {
  'node:http': ['createServer'],
  'node:https': ['createServer'],
  'node:net': ['Server', 'Socket', 'connect', 'createConnection', 'createServer'],
  'node:tls': ['connect'],
  'node:worker_threads': ['Worker'],
}

function demandOwnHandles(context) {
  const names = new Set()
  return {
    ImportSpecifier: ({ parent, imported, local }) => {
      if (openers[parent.source.value]?.includes(imported.name)) names.add(local.name)
    },
    'CallExpression, NewExpression': (node) => {
      if (!names.has(node.callee.name) || node.parent.callee?.name === 'ownHandle') return
      // TLS on top of a socket shares that socket's handle.
      if (node.arguments[0]?.properties?.some(({ key }) => key?.name === 'socket')) return
      const message =
        'Wrap it in ownHandle() of @conclave/runtime, or it keeps the process alive after a stop signal.'
      context.report({ node, message })
    },
  }
}

export default {
  meta: { name: 'conclave' },
  rules: {
    'own-handles': { create: demandOwnHandles },
    'no-default-export': forbid(
      'ExportDefaultDeclaration',
      'Use a named export, so that it has the same name everywhere.',
    ),
    'no-export-all': forbid(
      'ExportAllDeclaration',
      'List the exported names, so that nothing becomes public by accident.',
    ),
    'no-protected': forbid(
      ':matches(PropertyDefinition, MethodDefinition)[accessibility="protected"]',
      'We do not use inheritance: make it `#private`, or pass an object.',
    ),
    'no-private': forbid(
      ':matches(PropertyDefinition, MethodDefinition)[accessibility="private"]',
      'Write `#name`: it is also private at runtime.',
    ),
    'no-instanceof-global': forbid(
      'BinaryExpression[operator="instanceof"][right.name=/^(Error|RangeError|TypeError|Uint8Array|Buffer|AbortSignal)$/]',
      'Under Jest, our globals differ from those of Node’s own modules: use isError or isBytes of core, or check members.',
    ),
    'real-scheduling': forbid(
      [
        'MemberExpression[property.name=/^(nextTick|setImmediate|queueMicrotask)$/]',
        ':not(MemberExpression, ImportSpecifier) > Identifier[name=/^(setImmediate|queueMicrotask)$/]',
        'ImportDeclaration[source.value="node:timers/promises"]',
        'ImportDeclaration[source.value="node:process"] > ImportSpecifier[imported.name="nextTick"]',
        'ImportSpecifier[imported.name="setImmediate"]',
      ].join(', '),
      'A test runner can fake it: use nextTick, nextMicrotask, nextTurn, startImmediate or sleep of @conclave/runtime.',
    ),
    'no-async': forbid(
      ':function[async=true], AwaitExpression, ForOfStatement[await=true]',
      `\`step\` runs to completion and never suspends. ${sansIo}`,
    ),
    'no-locale': forbid(
      'MemberExpression[property.name=/^(localeCompare|toLocale[A-Z])/]',
      'The order of a locale differs between machines: compare with `<`.',
    ),
    'no-excused-test': forbid(
      'MemberExpression[object.name=/^(it|test|describe)$/][property.name=/^(skip|only|todo|fails)$/], CallExpression[callee.name=/^(it|test|describe)$/] > ObjectExpression > Property[key.name=/^(retry|skip|only|todo|fails)$/]',
      'Every test runs, once: mend the test or the code.',
    ),
    'await-properties': forbid(
      ':matches(ExpressionStatement, UnaryExpression) > CallExpression[callee.object.name="fc"][callee.property.name="assert"]',
      'Await it, or the test passes although the property is false.',
    ),
    'no-sleep': forbid(
      'NewExpression[callee.name="Promise"] CallExpression[callee.name="setTimeout"]',
      'Tests must not sleep: pass a clock, or wait for the event.',
    ),
  },
}
