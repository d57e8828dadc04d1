"""A web server in a pod of a fleet, and a client in another."""


def add_image(*machines):
    for machine in machines:
        machine.sh("""cd; mkdir image; cp /bin/busybox image/; echo "from $(hostname)" >image/index.html
            stead rkt image build --name=example.com/web --version=1 --output=web.aci image /busybox
            stead rkt fetch --insecure-options=image ./web.aci""")


def start_web(machine):
    """It is announced as web.skydns.local, and in the backend web."""
    machine.sh("""systemd-run -u web -p Delegate=yes stead announce --name web.skydns.local --backend web --port 80 \
        stead rkt run --net=pods example.com/web -- httpd -f -h /""")
    machine.until("stead etcdctl get --prefix /skydns/local/skydns/web/ | grep host")


def fetch_in_pod(machine, host="web.skydns.local"):
    return machine.sh(f"timeout 30 stead rkt run --net=pods --dns={machine.address} example.com/web -- wget -qO- http://{host}/")
