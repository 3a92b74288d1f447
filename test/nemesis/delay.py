"""delay.py MS ADDRESS...: delays packets to these addresses until it is stopped. Not every kernel has netem."""
import collections, fcntl, os, select, socket, struct, subprocess, sys, time

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000

delay = int(sys.argv[1]) / 1000
tun = os.open("/dev/net/tun", os.O_RDWR)
fcntl.ioctl(tun, TUNSETIFF, struct.pack("16sH22x", b"delay", IFF_TUN | IFF_NO_PI))
out = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW)
out.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"eth0")
# The default queue would drop a part of each large burst.
subprocess.check_call(["ip", "link", "set", "delay", "txqueuelen", "10000", "up"])
for address in sys.argv[2:]:
    subprocess.check_call(["ip", "route", "add", address, "dev", "delay"])
print("ready", flush=True)

held = collections.deque()
while True:
    if select.select([tun], [], [], max(0, held[0][0] - time.monotonic()) if held else None)[0]:
        packet = os.read(tun, 65536)
        if packet[0] >> 4 == 4:
            held.append((time.monotonic() + delay, packet))
    while held and held[0][0] <= time.monotonic():
        packet = held.popleft()[1]
        out.sendto(packet, (socket.inet_ntoa(packet[16:20]), 0))
