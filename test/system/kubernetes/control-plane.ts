/** Starts etcd, the API server, the controllers, the scheduler and CoreDNS. They end with the namespaces of run.ts. */
import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { openSync, writeFileSync } from 'node:fs'
import { eventually, logFolder, shell } from './shell.ts'

/** A tmpfs that only this run sees. */
export const stateFolder = '/run/cluster'
/** The address of the control plane and of all nodes, on the bridge of the pods. */
export const hostAddress = '10.244.0.1'
export const bridge = 'pods'
export const keyFile = `${stateFolder}/key.pem`
export const certificateFile = `${stateFolder}/certificate.pem`

const kubeconfig = `${stateFolder}/kubeconfig`
const proxyPort = 8001

/** Calls the API server. Rejects unless the call succeeds. */
export async function api<T>(method: string, path: string, body?: object): Promise<T> {
  const type = method === 'PATCH' ? 'merge-patch+json' : 'json'
  const response = await fetch(`http://127.0.0.1:${proxyPort}/api/v1/${path}`, {
    method,
    headers: { 'content-type': `application/${type}` },
    body: body === undefined ? null : JSON.stringify(body),
  })
  if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`)
  return (await response.json()) as T
}

export async function startControlPlane(): Promise<void> {
  await prepareHost()
  daemon('etcd', { 'data-dir': 'etcd' })
  daemon('kube-apiserver', {
    'etcd-servers': 'http://127.0.0.1:2379',
    'advertise-address': hostAddress,
    'service-cluster-ip-range': '10.96.0.0/24',
    'tls-cert-file': certificateFile,
    'tls-private-key-file': keyFile,
    'token-auth-file': 'users.csv',
    'service-account-issuer': 'https://kubernetes.default.svc',
    'service-account-key-file': keyFile,
    'service-account-signing-key-file': keyFile,
    'disable-admission-plugins': 'ServiceAccount',
    // It needs progress notifications, which conda-forge's etcd lacks.
    'watch-cache': false,
    // Passes `kubectl exec` to the kubelet as a WebSocket, not as SPDY.
    'feature-gates': 'TranslateStreamCloseWebsocketRequests=false',
    // The default of 300 would only make the run longer.
    'default-unreachable-toleration-seconds': 10,
  })
  daemon('kubectl', { port: proxyPort }, 'proxy')
  await eventually('the API server is ready', () => api('GET', 'namespaces/default'))
  const alone = { kubeconfig, 'leader-elect': false, 'secure-port': 0 }
  daemon('kube-controller-manager', alone)
  daemon('kube-scheduler', alone)
  // The TTL and the cache are those of kubeadm. The second block stands in for the upstream resolver.
  const corefile = `
    cluster.local {
      kubernetes {
        kubeconfig ${kubeconfig} test
        ttl 30
      }
      cache 30
    }
    . {
      template ANY ANY {
        rcode NXDOMAIN
      }
    }`
  writeFileSync(`${stateFolder}/Corefile`, corefile)
  daemon('coredns', {})
}

/** Creates the bridge, a certificate, and the administrator's credentials. */
async function prepareHost(): Promise<void> {
  const token = randomBytes(16).toString('hex')
  process.env['KUBECONFIG'] = kubeconfig
  process.env['KUBECACHEDIR'] = `${stateFolder}/kubectl`
  await shell(`
    mount --types tmpfs tmpfs /run
    mkdir ${stateFolder}
    ip link set lo up
    ip link add ${bridge} address 0a:58:0a:f4:00:01 up type bridge
    ip address add ${hostAddress}/16 dev ${bridge}
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=test -addext subjectAltName=IP:${hostAddress} \\
      -keyout ${keyFile} -out ${certificateFile}
    echo ${token},test,test,system:masters > ${stateFolder}/users.csv
    kubectl config set-cluster test --server https://${hostAddress}:6443 --certificate-authority ${certificateFile}
    kubectl config set-credentials test --token ${token}
    kubectl config set-context test --cluster test --user test
    kubectl config use-context test`)
}

function daemon(program: string, flags: object, ...words: string[]): void {
  const output = openSync(`${logFolder}/${program}.log`, 'w')
  const options = Object.entries(flags).map(([name, value]) => `--${name}=${String(value)}`)
  spawn(program, [...words, ...options], { cwd: stateFolder, stdio: ['ignore', output, output] })
}
