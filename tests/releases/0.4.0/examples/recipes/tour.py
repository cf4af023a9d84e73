"""Each of the recipes, in a cluster of one member: tour.py ADDRESS DIRECTORY"""
import sys

import keel

address, directory = sys.argv[1:]
with keel.Replica(cluster="tour", id=1, members={1: address}, directory=directory) as cluster:
    with cluster.lock("report") as token:
        print("writing the report with token", token)

    election = cluster.election("indexer")
    with election.campaign("10.0.0.7:8080"):
        print("the leader is", election.leader())

    services = cluster.map("services")
    with services.watch("web/") as changes:
        services.put("web/1", "starting", ttl=0.5)
        services.compare_and_set("web/1", "starting", "ready", ttl=0.5)
        for change in changes:
            print(change.key, change.value)
            if change.value is None:
                break

    mails = cluster.queue("mails")
    mails.put("welcome ann", delay=0.2)
    if job := mails.take(lease=60, timeout=30):
        with job:
            print("sending", job.text)

    print("this is run", cluster.counter("runs").add())
