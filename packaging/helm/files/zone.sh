#!/bin/sh -e
# Finds the machine's zone in the EndpointSlices of the nodes' Service, where this pod appears once it has an address.
# Reading the Node would need rights in the whole cluster. A node must start without its zone too, so this never fails.
[ -z "$ZONE" ] || exit 0
host=$KUBERNETES_SERVICE_HOST
case $host in *:*) host="[$host]" ;; esac
url=https://$host:$KUBERNETES_SERVICE_PORT/apis/discovery.k8s.io/v1/namespaces/$NAMESPACE/endpointslices
for _ in $(seq 30); do
  slices=$(printf 'Authorization: Bearer %s' "$(cat /etc/redraft/api/token)" |
    curl --silent --show-error --fail --max-time 5 --noproxy '*' --header @- --cacert /etc/redraft/api/ca.crt \
      "$url?labelSelector=kubernetes.io/service-name=$SERVICE") || break
  if found=$(printf %s "$slices" | tr -d ' \n' | grep -Eo "\"nodeName\":\"$MACHINE_NAME\"(,\"zone\":\"[^\"]*\")?"); then
    echo "$found" | cut -d '"' -f 8 | sed -n 1p >/run/redraft/zone
    exit 0
  fi
  sleep 1
done
echo "Cannot find the zone of $MACHINE_NAME, so availability-zone stays empty" >&2
